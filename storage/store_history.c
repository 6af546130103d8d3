#include "storage/store_history.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/base/metric.h"
#include "storage/segment/segment.h"
#include "storage/snapshot/snapshot.h"
#include "storage/store_internal.h"

struct store_version {
    struct store_version *next; /* The next older one. */
    uint64_t first, last;       /* The log indexes that it serves, both inclusive. */
    uint64_t bytes;             /* The size of its head blocks. */
    struct store_lease lease;
    struct snapshot *state; /* Owned. Its view has the series that were forgotten since. */
};

/* ---- Copying a state ----------------------------------------------------------------------- */

/* Create a snapshot without rows, with copies of the cutoffs and tombstones. NULL: there is no
 * memory. */
static struct snapshot *new_state(const struct bytes *cutoffs, const struct bytes *tombstones,
                                  struct buf *retired)
{
    struct snapshot *state = calloc(1, sizeof *state);

    if (state == NULL)
        return NULL;
    state->retired = retired_share(retired);
    state->sources = malloc(sizeof *state->sources);
    state->series = calloc(1, sizeof *state->series);
    if (state->sources == NULL || state->series == NULL ||
        cutoffs_copy(cutoffs, &state->cutoffs) != ERR_OK || !snapshot_hide(state, tombstones)) {
        snapshot_free(state);
        return NULL;
    }
    return state;
}

static struct snapshot *copy_present(struct store *store)
{
    struct snapshot *state = new_state(&store->cutoffs, &store->tombstones, store->retired.ids);

    if (state == NULL)
        return NULL;
    state->segments = malloc(((size_t)store->segment_count + 1) * sizeof(struct segment *));
    if (state->segments == NULL) {
        snapshot_free(state);
        return NULL;
    }
    for (uint32_t i = 0; i < store->segment_count; i++)
        if (!store_is_gone(store, segment_info(store->segments[i])))
            state->segments[state->segment_count++] = segment_ref(store->segments[i]);
    state->head = head_view(&store->head);
    *state->series = catalog_view(store->catalog);
    return state;
}

/* A database's number in a version. The store may have given it to another one since. */
static uint32_t find_database(const struct catalog_view *view, struct slice name)
{
    for (uint32_t at = 0; at < view->tables; at++) {
        uint32_t table = catalog_view_table_number(view, at);

        if (slice_equal(database_map_name(catalog_view_table_key(view, table)), name))
            return catalog_view_database(view, table);
    }
    return DATABASE_NONE;
}

/* The part of a version that a query reads. NULL: there is no memory. */
static struct snapshot *select_from(const struct snapshot *state, const struct query *query)
{
    uint32_t database = find_database(state->series, slice_from_text(query->database));
    struct snapshot *snapshot = new_state(&state->cutoffs, &state->hidden, state->retired);
    struct timeline *timeline;

    if (snapshot == NULL)
        return NULL;
    *snapshot->series = catalog_view_share(state->series);
    if (query->about != QUERY_ROWS)
        return snapshot;
    snapshot->head = head_view_share(&state->head);
    timeline = timeline_new(state->segments, state->segment_count, database);
    if (timeline == NULL || !snapshot_select(snapshot, timeline, query)) {
        snapshot_free(snapshot);
        snapshot = NULL;
    }
    timeline_unref(timeline);
    return snapshot;
}

/* ---- Versions ------------------------------------------------------------------------------ */

/* The first index that the store itself serves. No index is served twice, so a scan releases the
 * lease that it has acquired. */
static uint64_t first_index(const struct store *store)
{
    return store->order_index > store->frozen_index ? store->order_index : store->frozen_index;
}

/* Find the version that serves an index. NULL: only the store itself can serve it, if anything
 * can. */
static struct store_version *find_version(const struct store *store, uint64_t index)
{
    struct store_version *version = store->versions;

    while (version != NULL && (index < version->first || index > version->last))
        version = version->next;
    return version;
}

/* NULL: the state at that index is gone. */
static struct store_lease *find_lease(struct store *store, uint64_t index)
{
    struct store_version *version = find_version(store, index);

    if (version != NULL)
        return &version->lease;
    return index >= first_index(store) ? &store->lease : NULL;
}

static bool is_leased(const struct store_lease *lease)
{
    return lease->scans > 0 || lease->until_ms != 0;
}

static void free_version(struct store_version **slot)
{
    struct store_version *version = *slot;

    *slot = version->next;
    snapshot_free(version->state);
    free(version);
    metric_sub(METRIC_SNAPSHOT_RETAINED, 1);
}

/* Evict versions, least recently renewed first, until the limits hold. `spared` is never evicted,
 * and may be NULL. */
static void evict(struct store *store, uint64_t bytes_max, const struct store_version *spared)
{
    for (;;) {
        struct store_version **victim = NULL;
        uint64_t bytes = 0;
        uint32_t count = 0;

        for (struct store_version **slot = &store->versions; *slot != NULL; slot = &(*slot)->next) {
            count++;
            bytes += (*slot)->bytes;
            if (*slot != spared &&
                (victim == NULL || (*slot)->lease.renewed_ms <= (*victim)->lease.renewed_ms))
                victim = slot;
        }
        if (victim == NULL ||
            (bytes_max > 0 && count <= STORE_HISTORY_MAX && (count == 1 || bytes <= bytes_max)))
            return;
        free_version(victim);
    }
}

void store_history_save(struct store *store)
{
    uint64_t first = first_index(store);
    struct store_lease lease = store->lease;
    struct store_version *version = is_leased(&lease) ? malloc(sizeof *version) : NULL;
    struct snapshot *state = version != NULL ? copy_present(store) : NULL;

    store->lease = (struct store_lease){0};
    store->order_index = store->applied_index + 1;
    if (state == NULL) {
        free(version);
        return;
    }
    *version = (struct store_version){.next = store->versions,
                                      .first = first,
                                      .last = store->applied_index,
                                      .bytes = store_memory(store).bytes,
                                      .lease = lease,
                                      .state = state};
    store->versions = version;
    metric_add(METRIC_SNAPSHOT_RETAINED, 1);
    /* Spare the new version. Its readers have had no time to renew it, and those of the others may
     * be long gone. */
    evict(store, UINT64_MAX, version);
}

/* A lease outlasts its statement by seconds. Once the renewals stop, it loses its priority, or the
 * leases of finished statements would displace the versions of running ones. */
static void expire(struct store_lease *lease, uint64_t now_ms)
{
    if (lease->until_ms <= now_ms)
        lease->until_ms = 0;
    if (lease->renewed_ms + STORE_HISTORY_READ_MS <= now_ms)
        lease->renewed_ms = 0;
}

void store_history_trim(struct store *store, uint64_t now_ms, uint64_t bytes_max)
{
    expire(&store->lease, now_ms);
    for (struct store_version **slot = &store->versions; *slot != NULL;) {
        expire(&(*slot)->lease, now_ms);
        if (is_leased(&(*slot)->lease))
            slot = &(*slot)->next;
        else
            free_version(slot);
    }
    evict(store, bytes_max, NULL);
}

void store_history_fini(struct store *store)
{
    evict(store, 0, NULL);
}

/* ---- Readers ------------------------------------------------------------------------------- */

/* The first entry of a log has no rows, so it also stands for a store that has applied nothing. */
uint64_t store_history_now(const struct store *store)
{
    return store->applied_index > 0 ? store->applied_index : 1;
}

bool store_history_is_now(const struct store *store, uint64_t index)
{
    const struct head *head = &store->head;

    return index >= first_index(store) && index <= store_history_now(store) &&
           (head->count == 0 || head->blocks[head->count - 1].index <= index);
}

enum err store_history_acquire(struct store *store, const struct query *query, uint64_t index,
                               struct snapshot **ret_snapshot)
{
    const struct store_version *version = find_version(store, index);
    struct store_lease *lease = find_lease(store, index);
    struct snapshot *snapshot;

    CHECK(!query->changes.on);
    CHECK(query->about != QUERY_DATABASES);
    if (index > store_history_now(store))
        return err_set(ERR_UNAVAILABLE, "this replica has not applied log index %" PRIu64 " yet",
                       index);
    if (lease == NULL || FAULT("history.acquire"))
        return err_set(ERR_TOO_OLD, "this replica no longer has the rows of log index %" PRIu64,
                       index);
    DCHECK(version == NULL || index < first_index(store));
    snapshot = version != NULL ? select_from(version->state, query) : store_snapshot(store, query);
    if (snapshot == NULL)
        return err_set(ERR_NO_MEMORY, "a snapshot");
    while (snapshot->head.count > 0 &&
           snapshot->head.blocks[snapshot->head.count - 1].index > index)
        snapshot->head.count--;
    lease->scans++;
    *ret_snapshot = snapshot;
    return ERR_OK;
}

static void extend(struct store_lease *lease, uint64_t until_ms)
{
    if (until_ms > lease->until_ms)
        lease->until_ms = until_ms;
}

void store_history_release(struct store *store, uint64_t index, uint64_t now_ms)
{
    struct store_lease *lease = find_lease(store, index);

    if (lease == NULL)
        return; /* Its version was evicted. */
    CHECK(lease->scans > 0);
    lease->scans--;
    store_history_touch(store, index, now_ms);
}

void store_history_touch(struct store *store, uint64_t index, uint64_t now_ms)
{
    struct store_lease *lease = find_lease(store, index);

    if (lease != NULL)
        extend(lease, now_ms + STORE_HISTORY_READ_MS);
}

void store_history_renew(struct store *store, uint64_t index, uint64_t now_ms)
{
    struct store_lease *lease = find_lease(store, index);

    if (lease == NULL)
        return;
    lease->renewed_ms = now_ms;
    extend(lease, now_ms + STORE_HISTORY_RENEW_MS);
}
