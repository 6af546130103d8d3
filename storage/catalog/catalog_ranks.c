#include "storage/catalog/catalog_ranks.h"

#include <stdlib.h>

enum { SERIES_A_CHECK = 1 << 14 };

struct catalog_ranks {
    uint32_t count;
    uint32_t series[];
};

bool catalog_ranks_is_narrow(const struct catalog_run *run, uint32_t name, uint32_t values,
                             const struct scan_limits *limits)
{
    uint32_t all = run->names[name].values.count;

    return values <= all / CATALOG_RANKS_PASSES &&
           ((uint64_t)run->header.count + all) * sizeof(uint32_t) <= limits->memory_bytes;
}

static enum err corrupt(const struct catalog_run *run, uint32_t at)
{
    return err_set(ERR_CORRUPT, "the catalog is corrupt at series %u, although its checksums match",
                   catalog_run_id(run, at));
}

/* Get the rank of a series of a group, or CATALOG_RUN_NONE if it lacks the tag. Returns false if
 * the run is corrupt. */
static inline bool get_rank(const struct catalog_run *run, uint32_t name,
                            const struct catalog_group *group, uint32_t at, uint32_t *ret_rank)
{
    uint32_t number = catalog_group_value(group, 0, at % CATALOG_GROUP);
    const struct catalog_run_shape *shape;

    if (number >= run->header.shapes || run->shapes[number].tags > group->columns)
        return false;
    shape = &run->shapes[number];
    for (uint32_t tag = 0; tag < shape->tags; tag++) {
        if (shape->names[tag] == name) {
            *ret_rank = catalog_group_value(group, 1 + tag, at % CATALOG_GROUP);
            return *ret_rank < run->names[name].values.count;
        }
    }
    *ret_rank = CATALOG_RUN_NONE;
    return true;
}

/* Make one pass of a counting sort. Without `list`, count the series of each rank in the next
 * element of `places`. With it, put each series at the place of its rank. */
static enum err pass(const struct catalog_run *run, uint32_t name, const struct scan_limits *limits,
                     uint32_t *places, struct catalog_ranks *list)
{
    struct catalog_group group;
    enum err err = ERR_OK;

    for (uint32_t at = 0; at < run->header.count && err == ERR_OK; at++) {
        uint32_t rank = 0;

        if ((at % CATALOG_GROUP == 0 && !catalog_run_group(run, at / CATALOG_GROUP, &group)) ||
            !get_rank(run, name, &group, at, &rank))
            return corrupt(run, at);
        if (rank != CATALOG_RUN_NONE && list == NULL)
            places[rank + 1]++;
        else if (rank != CATALOG_RUN_NONE && places[rank] < list->count)
            list->series[places[rank]++] = at;
        if (at % SERIES_A_CHECK == 0)
            err = scan_check(limits);
    }
    return err;
}

static enum err make(const struct catalog_run *run, uint32_t name, const struct scan_limits *limits,
                     struct catalog_ranks **ret_list)
{
    uint32_t values = run->names[name].values.count;
    uint32_t *places = calloc((size_t)values + 1, sizeof *places);
    struct catalog_ranks *list = NULL;
    enum err err = places != NULL ? pass(run, name, limits, places, NULL) : ERR_NO_MEMORY;

    for (uint32_t rank = 0; rank < values && err == ERR_OK; rank++)
        places[rank + 1] += places[rank];
    if (err == ERR_OK) {
        list = calloc(1, sizeof *list + places[values] * sizeof *list->series);
        err = list != NULL ? ERR_OK : ERR_NO_MEMORY;
    }
    if (err == ERR_OK) {
        list->count = places[values];
        err = pass(run, name, limits, places, list);
    }
    free(places);
    if (err == ERR_OK) {
        *ret_list = list;
        return ERR_OK;
    }
    free(list);
    if (err == ERR_NO_MEMORY)
        (void)err_set(err, "scan: no memory to sort %u series", run->header.count);
    return err;
}

/* The first position in the list whose series has at least this rank. */
static uint32_t lower_bound(const struct catalog_run *run, uint32_t name,
                            const struct catalog_ranks *list, uint32_t rank)
{
    uint32_t low = 0, high = list->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2, at = list->series[middle], own = 0;
        struct catalog_group group;

        if (catalog_run_group(run, at / CATALOG_GROUP, &group) &&
            get_rank(run, name, &group, at, &own) && own < rank)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

enum err catalog_ranks_find(const struct catalog_run *run, uint32_t name, uint32_t first,
                            uint32_t end, const struct scan_limits *limits,
                            const uint32_t **ret_series, uint32_t *ret_count)
{
    /* Both acquires pair with the release of the scan that has made the list. */
    struct catalog_ranks *list =
        atomic_load_explicit(&run->names[name].ranks, memory_order_acquire);

    if (list == NULL) {
        struct catalog_ranks *made = NULL;
        enum err err = make(run, name, limits, &made);

        if (err != ERR_OK)
            return err;
        if (atomic_compare_exchange_strong_explicit(&run->names[name].ranks, &list, made,
                                                    memory_order_acq_rel, memory_order_acquire))
            list = made;
        else
            free(made);
    }
    first = lower_bound(run, name, list, first);
    end = lower_bound(run, name, list, end);
    *ret_series = list->series + first;
    *ret_count = end > first ? end - first : 0;
    return ERR_OK;
}
