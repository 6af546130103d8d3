/*
 * store_databases.c - what a shard has of each database, so that its leader can decide what to
 * drop.
 */
#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/block/seal_order.h"
#include "storage/store_internal.h"

bool store_is_gone(const struct store *store, const struct segment_info *info)
{
    struct cutoff cutoff;

    if (store->cutoffs.size == 0)
        return false;
    CHECK(info->database < store->databases.count);
    cutoff = cutoffs_find(&store->cutoffs, store->databases.names[info->database]);
    return info->last_index < cutoff.erased_index || info->bound_ns < cutoff.before_ns;
}

/* Whether the segment belongs to the database and still counts. Otherwise it only waits for the
 * seal that drops it. */
static bool counts(const struct store *store, uint32_t segment, uint32_t number)
{
    const struct segment_info *info = segment_info(store->segments[segment]);

    return info->database == number && !store_is_gone(store, info);
}

uint32_t store_database_count(const struct store *store)
{
    return store->databases.count;
}

uint32_t store_database_find(const struct store *store, struct slice name)
{
    return database_map_find(&store->databases, name);
}

void store_database(const struct store *store, uint32_t number, struct store_database *ret)
{
    CHECK(number < store->databases.count);
    *ret =
        (struct store_database){.name = store->databases.names[number], .time_min_ns = INT64_MAX};
    for (uint32_t i = 0; i < store->segment_count; i++) {
        const struct segment_info *info = segment_info(store->segments[i]);

        if (!counts(store, i, number))
            continue;
        ret->segments++;
        ret->bytes += info->size;
        ret->rows += info->rows;
        if (info->time_min_ns < ret->time_min_ns)
            ret->time_min_ns = info->time_min_ns;
    }
}

struct cutoff store_database_cutoff(const struct store *store, struct slice name)
{
    return cutoffs_find(&store->cutoffs, name);
}

int64_t store_head_time_min(const struct store *store)
{
    return store->head.rows > 0 ? store->head.time_min_ns : INT64_MAX;
}

/* ---- Bytes --------------------------------------------------------------------------------- */

uint64_t store_bytes_after(const struct store *store, uint32_t number, int64_t time_ns)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < store->segment_count; i++) {
        const struct segment_info *info = segment_info(store->segments[i]);

        if ((info->time_min_ns > time_ns || info->time_max_ns > time_ns + SEAL_WINDOW_DEFAULT_NS) &&
            counts(store, i, number))
            bytes += info->size;
    }
    return bytes;
}

struct aged {
    int64_t bound_ns;
    uint64_t bytes;
    bool has_many_days; /* It was merged from small days, or is the oldest part of an import. */
};

static int compare_ages(const void *a, const void *b)
{
    const struct aged *left = a;
    const struct aged *right = b;

    return (left->bound_ns > right->bound_ns) - (left->bound_ns < right->bound_ns);
}

enum err store_cutoff_for(const struct store *store, uint32_t number, uint64_t bytes,
                          int64_t now_ns, int64_t *ret_cutoff_ns)
{
    struct aged *aged = malloc(((size_t)store->segment_count + 1) * sizeof *aged);
    int64_t cutoff_ns = INT64_MIN;
    uint64_t sum = 0;
    uint32_t count = 0;

    if (aged == NULL)
        return err_set(ERR_NO_MEMORY, "the ages of %u segments", store->segment_count);
    for (uint32_t i = 0; i < store->segment_count; i++) {
        const struct segment_info *info = segment_info(store->segments[i]);

        if (!counts(store, i, number))
            continue;
        /* A forecast is not "the newest", or it would have the present dropped and refused. */
        if (info->bound_ns <= now_ns)
            aged[count++] = (struct aged){info->bound_ns, info->size,
                                          (uint64_t)info->bound_ns - (uint64_t)info->time_min_ns >=
                                              (uint64_t)SEAL_WINDOW_DEFAULT_NS};
        sum += info->size;
    }
    qsort(aged, count, sizeof *aged, compare_ages);
    for (uint32_t i = 0; i + 1 < count && sum > bytes; i++) {
        if (aged[i].bound_ns == aged[count - 1].bound_ns)
            break; /* As new as the newest, which stays. */
        /* A segment goes as a whole. Keep it while some of its days are within the limit. */
        if (aged[i].has_many_days && sum - aged[i].bytes < bytes)
            break;
        sum -= aged[i].bytes;
        cutoff_ns = aged[i].bound_ns + 1;
    }
    free(aged);
    *ret_cutoff_ns = cutoff_ns;
    return ERR_OK;
}
