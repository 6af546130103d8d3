/*
 * store_databases.c - what a shard has of each database, so that its leader can decide what to
 * drop.
 *
 * The leader wants these figures every second, and a shard can have a million segments. They are
 * therefore computed on first use, and then adjusted as segments come and go. A change that cannot
 * be followed that way, such as a new cutoff, discards them.
 */
#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/block/seal_order.h"
#include "storage/store_internal.h"

/* Under a size limit, a span has at most 1/64 of it. One that is over twice as large is from a time
 * without that limit. */
enum { LARGE_SPAN_PART = 32 };

/* The segments that store_bytes_after() counts for any time from `from_ns` up to `until_ns`. */
struct future {
    int64_t from_ns, until_ns;
    uint64_t bytes;
};

/* A zeroed struct has no figures. */
struct store_usage {
    bool has_cutoff, has_sums;
    int64_t before_ns; /* These two are from the database's struct cutoff. */
    uint64_t erased_index;
    struct store_database sums; /* Without the name. */
    struct future future;
};

/* ---- Cached figures ------------------------------------------------------------------------ */

enum err store_databases_changed(struct store *store)
{
    uint32_t count = store->databases.count;

    store->changes++;
    if (!ARRAY_RESERVE(store->usages, store->usage_capacity, count))
        return err_set(ERR_NO_MEMORY, "%u databases", count);
    if (count > 0)
        memset(store->usages, 0, count * sizeof *store->usages);
    return ERR_OK;
}

uint64_t store_changes(const struct store *store)
{
    return store->changes + store->frozen_index + store->sealed_index;
}

static struct store_usage *usage_of(const struct store *store, uint32_t number)
{
    CHECK(number < store->usage_capacity);
    return &store->usages[number];
}

bool store_is_gone(const struct store *store, const struct segment_info *info)
{
    struct store_usage *usage = usage_of(store, info->database);
    struct slice name = store->databases.names[info->database];

    if (name.size == 0)
        return true; /* The catalog has forgotten the database. */
    if (!usage->has_cutoff) {
        struct cutoff cutoff = cutoffs_find(&store->cutoffs, name);

        usage->before_ns = cutoff.before_ns;
        usage->erased_index = cutoff.erased_index;
        usage->has_cutoff = true;
    }
    return info->last_index < usage->erased_index || info->bound_ns < usage->before_ns;
}

/* Whether the segment belongs to the database and still counts. Otherwise it only waits for the
 * seal that drops it. */
static bool counts(const struct store *store, uint32_t segment, uint32_t number)
{
    const struct segment_info *info = segment_info(store->segments[segment]);

    return info->database == number && !store_is_gone(store, info);
}

static void add_to_sums(struct store_database *sums, const struct segment_info *info)
{
    sums->segments++;
    sums->bytes += info->size;
    sums->rows += info->rows;
    if (info->time_min_ns < sums->time_min_ns)
        sums->time_min_ns = info->time_min_ns;
}

/* One pass serves all databases, since they usually lose their sums together. */
static void compute_sums(const struct store *store)
{
    for (uint32_t i = 0; i < store->databases.count; i++) {
        usage_of(store, i)->sums = (struct store_database){.time_min_ns = INT64_MAX};
        usage_of(store, i)->has_sums = true;
    }
    for (uint32_t i = 0; i < store->segment_count; i++) {
        const struct segment_info *info = segment_info(store->segments[i]);

        if (!store_is_gone(store, info))
            add_to_sums(&usage_of(store, info->database)->sums, info);
    }
}

/* store_bytes_after() counts a segment for all times before this one. */
static int64_t future_until(const struct segment_info *info)
{
    return (uint64_t)info->time_max_ns - (uint64_t)info->time_min_ns >
                   (uint64_t)SEAL_WINDOW_DEFAULT_NS
               ? info->time_max_ns - SEAL_WINDOW_DEFAULT_NS
               : info->time_min_ns;
}

void store_databases_add(struct store *store, const struct segment_info *info)
{
    struct store_usage *usage = usage_of(store, info->database);
    int64_t until_ns = future_until(info);

    store->changes++;
    if (store_is_gone(store, info))
        return;
    add_to_sums(&usage->sums, info);
    if (until_ns >= usage->future.until_ns)
        usage->future.bytes += info->size;
    else if (until_ns > usage->future.from_ns)
        usage->future.from_ns = until_ns;
}

void store_databases_remove(struct store *store, const struct segment_info *info)
{
    struct store_usage *usage = usage_of(store, info->database);

    store->changes++;
    if (store_is_gone(store, info))
        return;
    usage->sums.segments--;
    usage->sums.bytes -= info->size;
    usage->sums.rows -= info->rows;
    usage->has_sums &= info->time_min_ns > usage->sums.time_min_ns;
    if (future_until(info) >= usage->future.until_ns)
        usage->future.bytes -= info->size;
}

/* ---- Databases ----------------------------------------------------------------------------- */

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
    if (!usage_of(store, number)->has_sums)
        compute_sums(store);
    *ret = usage_of(store, number)->sums;
    ret->name = store->databases.names[number];
}

struct cutoff store_database_cutoff(const struct store *store, struct slice name)
{
    return cutoffs_find(&store->cutoffs, name);
}

enum err store_databases_forget_drops(struct store *store)
{
    size_t most = (size_t)store->databases.count + store->marks.count;
    struct slice *held = malloc((most + 1) * sizeof *held);
    uint32_t count = 0;
    enum err err;

    if (held == NULL)
        return err_set(ERR_NO_MEMORY, "the names of %zu databases", most);
    for (uint32_t i = 0; i < store->databases.count; i++)
        if (store->databases.names[i].size > 0)
            held[count++] = store->databases.names[i];
    for (uint32_t i = 0; i < store->marks.count; i++)
        held[count++] = store->marks.items[i].mark.key.database;
    /* The cached figures stay valid, since no held database loses its entry. */
    err = cutoffs_forget(&store->cutoffs, held, count);
    free(held);
    return err;
}

int64_t store_head_time_min(const struct store *store)
{
    return store->head.rows > 0 ? store->head.time_min_ns : INT64_MAX;
}

/* ---- Bytes --------------------------------------------------------------------------------- */

uint64_t store_bytes_after(const struct store *store, uint32_t number, int64_t time_ns)
{
    struct future *future = &usage_of(store, number)->future;

    if (time_ns >= future->from_ns && time_ns < future->until_ns)
        return future->bytes;
    *future = (struct future){.from_ns = time_ns, .until_ns = INT64_MAX};
    for (uint32_t i = 0; i < store->segment_count; i++) {
        const struct segment_info *info = segment_info(store->segments[i]);
        int64_t until_ns = future_until(info);

        if (until_ns <= time_ns || !counts(store, i, number))
            continue;
        future->bytes += info->size;
        future->until_ns = until_ns < future->until_ns ? until_ns : future->until_ns;
    }
    return future->bytes;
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
        /* A segment goes as a whole. Keep a large one while some of its days fit the limit. */
        if (aged[i].has_many_days && aged[i].bytes > bytes / LARGE_SPAN_PART &&
            sum - aged[i].bytes < bytes)
            break;
        sum -= aged[i].bytes;
        cutoff_ns = aged[i].bound_ns + 1;
    }
    free(aged);
    *ret_cutoff_ns = cutoff_ns;
    return ERR_OK;
}
