#include "storage/store_quota.h"

#include <stdlib.h>

#include "storage/base/metric.h"
#include "storage/store_damage.h"
#include "storage/store_internal.h"

/* A series is old once this fraction of series_max has been created after it. */
enum { NEWER_PARTS = 32 };
/* A new database may exceed a capacity by this fraction. */
enum { RESERVE_PARTS = 16 };

/* The samples of series with rows come first, and those of retired ones last. */
struct samples {
    uint32_t live, count;
    uint32_t ids[QUOTA_SAMPLES];
    struct quota_groups groups[QUOTA_SAMPLES];
    char buffer[CATALOG_KEY_ROOM];
};

static bool is_active(const struct store_quota *quota, uint32_t id)
{
    return id / 8 < quota->active.size && (quota->active.data[id / 8] >> id % 8 & 1) != 0;
}

void store_quota_fini(struct store *store)
{
    bytes_fini(&store->quota.active);
}

void store_quota_note(struct store *store, const struct block_view *view)
{
    struct store_quota *quota = &store->quota;
    uint32_t places = quota->active.size == 0 ? 0 : view->header.known + view->header.fresh;

    for (uint32_t place = 0; place < places; place++) {
        uint32_t id = block_view_id(view, place);

        if (id / 8 < quota->active.size && !is_active(quota, id)) {
            quota->active.data[id / 8] |= (uint8_t)(1u << id % 8);
            quota->active_count++;
        }
    }
}

void store_quota_set(struct store *store, uint32_t percent, bool is_enforced)
{
    store->quota.percent = percent;
    store->quota.is_enforced = is_enforced;
}

static bool has_reserve(const struct store_quota *quota)
{
    return quota->is_enforced && quota->percent > 0 && quota->percent < QUOTA_OFF;
}

static uint64_t with_reserve(uint64_t capacity, uint64_t own)
{
    return capacity + (2 * own < capacity ? (capacity - 2 * own) / RESERVE_PARTS : 0);
}

uint64_t store_quota_series_max(const struct store *store, uint64_t own)
{
    uint64_t most = store->options.series_max;

    return has_reserve(&store->quota) ? with_reserve(most, own) : most;
}

uint64_t store_quota_catalog_max(const struct store *store, uint64_t own)
{
    uint64_t most = store->options.catalog_max;

    if (most == 0)
        return UINT64_MAX;
    return has_reserve(&store->quota) ? with_reserve(most - most / (RESERVE_PARTS + 1), own) : most;
}

static void draw(const struct store *store, const struct catalog_view *view,
                 struct samples *samples)
{
    uint32_t count = view->count < QUOTA_SAMPLES ? view->count : QUOTA_SAMPLES, end = count;

    samples->live = 0;
    samples->count = count;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t id = (uint32_t)quota_position(i, count, view->count);
        uint32_t at = retired_has(store->retired.ids, id) ? --end : samples->live++;

        samples->ids[at] = id;
        samples->groups[at] =
            at < samples->live && is_active(&store->quota, id)
                ? (struct quota_groups){0}
                : quota_groups_of_series(catalog_view_key(view, id, samples->buffer));
    }
}

/* Without memory for more bits, the newer series just keep counting toward their quotas. */
static void note_up_to(struct store_quota *quota, uint64_t total, uint64_t newer)
{
    size_t size = total > newer ? (size_t)((total - newer) / 8) : 0;
    size_t more = size > quota->active.size ? size - quota->active.size : 0;
    uint8_t *bits = more > 0 ? bytes_add(&quota->active, more) : NULL;

    if (bits != NULL)
        memset(bits, 0, more);
    quota->active.failed = false;
}

/* False: there is no memory. */
static bool take_censuses(struct store *store, struct quota_space live, struct quota_space all)
{
    struct store_quota *quota = &store->quota;
    struct samples *samples = malloc(sizeof *samples);
    const struct quota_census *fuller;
    struct catalog_view view;

    if (samples == NULL)
        return false;
    view = catalog_view(store->catalog);
    view.count = (uint32_t)all.used; /* Tentative series count too. */
    draw(store, &view, samples);
    quota_count(live, samples->groups, samples->live, &quota->live);
    quota_count(all, samples->groups, samples->count, &quota->all);
    fuller = quota->all.percent > quota->live.percent ? &quota->all : &quota->live;
    quota->usage = (struct quota_usage){.percent = fuller->percent};
    if (fuller->percent > 0)
        quota_describe_series(
            catalog_view_key(&view, samples->ids[fuller->sample], samples->buffer), fuller->tier,
            quota->usage.group);
    catalog_view_fini(&view);
    free(samples);
    return true;
}

/* Take new censuses if the numbers of series have changed by a step, or a limit has changed. */
static void follow_catalog(struct store *store)
{
    struct store_quota *quota = &store->quota;
    const struct store_options *options = &store->options;
    uint64_t step = quota_step(options->series_max);
    struct store_quota_basis basis = {catalog_total(store->catalog) / step * step,
                                      store->retired.total / step * step,
                                      quota->active_count / step * step,
                                      options->series_max,
                                      options->catalog_max,
                                      quota->percent};
    struct quota_space live = {basis.total - basis.retired, basis.series_max, quota->percent};
    struct quota_space all = {basis.total, basis.catalog_max, QUOTA_OFF};

    if (memcmp(&basis, &quota->basis, sizeof basis) == 0)
        return;
    if (basis.catalog_max > 0 && quota->percent > 0 && quota->percent < QUOTA_OFF)
        all.percent = QUOTA_OFF - 1;
    if (!quota_is_near(live) && !quota_is_near(all)) {
        store_quota_fini(store);
        *quota = (struct store_quota){quota->percent, quota->is_enforced, .basis = basis};
    } else if (take_censuses(store, live, all)) {
        quota->basis = basis;
    }
}

enum err store_quota_check(struct store *store, struct slice key, uint64_t *ret_group)
{
    const struct store_quota *quota = &store->quota;
    struct quota_groups groups;
    char text[QUOTA_TEXT_MAX];
    unsigned tier;
    bool is_catalog;

    if (!quota->is_enforced)
        return ERR_OK;
    follow_catalog(store);
    if (quota->live.full_count + quota->all.full_count == 0)
        return ERR_OK;
    groups = quota_groups_of_series(key);
    tier = quota_full_tier(&quota->all, &groups);
    is_catalog = tier < QUOTA_TIERS;
    if (!is_catalog)
        tier = quota_full_tier(&quota->live, &groups);
    if (tier == QUOTA_TIERS)
        return ERR_OK;
    metric_add(METRIC_QUOTA_REFUSALS, 1);
    *ret_group = groups.of[tier];
    quota_describe_series(key, tier, text);
    return err_set(ERR_LIMIT, "%s have reached their quota: %s", text,
                   is_catalog ? "with those that have no rows, they nearly fill the catalog; keep "
                                "IDs out of tags and topics, or raise memory.limit"
                              : "keep IDs out of tags and topics and drop these series, or raise "
                                "quotas.series_percent");
}

const struct quota_usage *store_quota_tick(struct store *store)
{
    if (!store_lacks_catalog(store))
        follow_catalog(store);
    /* Only applied series get a bit, or their first row would set it. */
    if (store->quota.usage.percent > 0)
        note_up_to(&store->quota, catalog_count(store->catalog),
                   store->options.series_max / NEWER_PARTS);
    return &store->quota.usage;
}
