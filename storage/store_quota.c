#include "storage/store_quota.h"

#include <stdlib.h>

#include "storage/base/integers.h"
#include "storage/base/metric.h"
#include "storage/store_damage.h"
#include "storage/store_internal.h"

/* A series is old once this fraction of series_max has been created after it. */
enum { NEWER_PARTS = 32 };
/* A new database may exceed a capacity by this fraction. */
enum { RESERVE_PARTS = 16 };

/* Samples of the series with rows. */
struct samples {
    uint32_t count;
    uint32_t ids[QUOTA_SAMPLES];
    struct quota_groups groups[QUOTA_SAMPLES];
    char buffer[CATALOG_KEY_ROOM];
};

/* ---- Active series ---- */

static bool is_active(const struct store_quota *quota, uint32_t position)
{
    return position / 8 < quota->active.size &&
           (quota->active.data[position / 8] >> position % 8 & 1) != 0;
}

static void activate(struct store_quota *quota, uint32_t position)
{
    if (position / 8 < quota->active.size && !is_active(quota, position)) {
        quota->active.data[position / 8] |= (uint8_t)(1u << position % 8);
        quota->active_count++;
    }
}

/* The first position below `end` at which a later view has another series, or `end`. */
static uint32_t first_moved(const struct catalog_view *before, const struct catalog_view *after,
                            uint32_t end)
{
    uint32_t low = 0;

    while (low < end) {
        uint32_t middle = low + (end - low) / 2;

        if (middle < after->series &&
            catalog_view_id(before, middle) == catalog_view_id(after, middle))
            low = middle + 1;
        else
            end = middle;
    }
    return low;
}

/* Forgetting moves series to lower positions, and their bits have to follow. Otherwise a fleet
 * would count toward its quota again whenever any series is forgotten. */
static void follow_positions(struct store *store)
{
    struct store_quota *quota = &store->quota;
    struct catalog_view view = catalog_view(store->catalog);

    if (quota->active_count > 0 &&
        catalog_view_layout(&view) != catalog_view_layout(&quota->view)) {
        uint32_t end = (uint32_t)min_u64(8 * (uint64_t)quota->active.size, quota->view.series);

        for (uint32_t at = first_moved(&quota->view, &view, end); at < end; at++) {
            if (!is_active(quota, at))
                continue;
            quota->active.data[at / 8] &= (uint8_t) ~(1u << at % 8);
            quota->active_count--;
            activate(quota, catalog_view_position(&view, catalog_view_id(&quota->view, at)));
        }
    }
    catalog_view_fini(&quota->view);
    quota->view = view;
}

void store_quota_fini(struct store *store)
{
    bytes_fini(&store->quota.active);
    catalog_view_fini(&store->quota.view);
}

void store_quota_note(struct store *store, const struct block_view *view)
{
    struct store_quota *quota = &store->quota;

    if (quota->active.size == 0)
        return;
    follow_positions(store);
    for (uint32_t place = 0; place < view->header.known + view->header.fresh; place++)
        activate(quota, catalog_view_position(&quota->view, block_view_id(view, place)));
}

/* Give a bit to all but the `newer` last series. Without memory for more bits, the others just keep
 * counting toward their quotas. */
static void track_older(struct store *store, uint32_t newer)
{
    struct store_quota *quota = &store->quota;
    size_t size;

    follow_positions(store);
    size = quota->view.series > newer ? (quota->view.series - newer) / 8 : 0;
    if (size > quota->active.size) {
        size_t more = size - quota->active.size;
        uint8_t *bits = bytes_add(&quota->active, more);

        if (bits != NULL)
            memset(bits, 0, more);
        quota->active.failed = false;
    }
    /* After forgetting, new series would get the bits at the end, and their first row would set
     * them. */
    for (; quota->active.size > size; quota->active.size--)
        quota->active_count -=
            (uint32_t)__builtin_popcount(quota->active.data[quota->active.size - 1]);
}

/* ---- Limits ---- */

void store_quota_set(struct store *store, uint32_t percent)
{
    store->quota.percent = percent;
}

static bool has_reserve(const struct store_quota *quota)
{
    return quota->percent > 0 && quota->percent < QUOTA_OFF;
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

/* ---- Quotas ---- */

/* Sample the first `total` positions of the view. */
static void draw(const struct store *store, const struct catalog_view *view, uint32_t total,
                 struct samples *samples)
{
    uint32_t count = total < QUOTA_SAMPLES ? total : QUOTA_SAMPLES;

    samples->count = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t position = (uint32_t)quota_position(i, count, total);
        uint32_t id = catalog_view_id(view, position);

        if (retired_has(store->retired.ids, position))
            continue;
        samples->ids[samples->count] = id;
        samples->groups[samples->count++] =
            is_active(&store->quota, position)
                ? (struct quota_groups){0}
                : quota_groups_of_series(catalog_view_key(view, id, samples->buffer));
    }
}

/* False: there is no memory. */
static bool take_census(struct store *store, struct quota_space space, uint64_t total)
{
    struct store_quota *quota = &store->quota;
    struct samples *samples = malloc(sizeof *samples);
    struct catalog_view view;

    if (samples == NULL)
        return false;
    follow_positions(store);
    view = catalog_view_tentative(store->catalog);
    draw(store, &view, (uint32_t)total + catalog_view_pending(&view), samples);
    quota_count(space, samples->groups, samples->count, &quota->census);
    quota->usage = (struct quota_usage){.percent = quota->census.percent};
    if (quota->census.percent > 0)
        quota_describe_series(
            catalog_view_key(&view, samples->ids[quota->census.sample], samples->buffer),
            quota->census.tier, quota->usage.group);
    catalog_view_fini(&view);
    free(samples);
    return true;
}

/* Take a new census if the numbers of series have changed by a step, or a limit has changed. */
static void follow_catalog(struct store *store)
{
    struct store_quota *quota = &store->quota;
    uint64_t series_max = store->options.series_max, step = quota_step(series_max);
    struct store_quota_basis basis = {
        catalog_series(store->catalog) / step * step, store->retired.total / step * step,
        quota->active_count / step * step, series_max, quota->percent};
    struct quota_space space = {basis.total - basis.retired, series_max, quota->percent};

    if (memcmp(&basis, &quota->basis, sizeof basis) == 0)
        return;
    if (!quota_is_near(space)) {
        store_quota_fini(store);
        *quota = (struct store_quota){quota->percent, .basis = basis};
    } else if (take_census(store, space, basis.total)) {
        quota->basis = basis;
    }
}

enum err store_quota_check(struct store *store, struct slice key, uint64_t *ret_group)
{
    const struct store_quota *quota = &store->quota;
    struct quota_groups groups;
    char text[QUOTA_TEXT_MAX];
    unsigned tier;

    if (quota->percent == 0)
        return ERR_OK;
    follow_catalog(store);
    if (quota->census.full_count == 0)
        return ERR_OK;
    groups = quota_groups_of_series(key);
    tier = quota_full_tier(&quota->census, &groups);
    if (tier == QUOTA_TIERS)
        return ERR_OK;
    metric_add(METRIC_QUOTA_REFUSALS, 1);
    *ret_group = groups.of[tier];
    quota_describe_series(key, tier, text);
    return err_set(ERR_LIMIT,
                   "%s have reached their quota: keep IDs out of tags and topics and drop these "
                   "series, or raise quotas.series_percent",
                   text);
}

const struct quota_usage *store_quota_tick(struct store *store)
{
    struct store_quota *quota = &store->quota;

    if (store_lacks_catalog(store))
        return &quota->usage;
    follow_catalog(store);
    /* Only applied series get a bit, or their first row would set it. */
    if (quota->usage.percent > 0 || quota->active.size > 0)
        track_older(store, store->options.series_max / NEWER_PARTS);
    else
        catalog_view_fini(&quota->view); /* It would keep replaced parts of the catalog. */
    return &quota->usage;
}
