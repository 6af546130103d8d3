#include "storage/compaction/compact_sort.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/integers.h"

static bool is_before(const struct compact_segment *a, const struct compact_segment *b)
{
    return a->window_first_ns != b->window_first_ns ? a->window_first_ns < b->window_first_ns
                                                    : a->window_last_ns < b->window_last_ns;
}

/* Merge the sorted runs `order[0..middle)` and `order[middle..count)`. */
static void merge(const struct compact_segment *segments, uint32_t *order, uint32_t middle,
                  uint32_t count, uint32_t *scratch)
{
    uint32_t left = 0, right = middle, at = 0;

    if (!is_before(&segments[order[middle]], &segments[order[middle - 1]]))
        return;
    memcpy(scratch, order, middle * sizeof *order);
    while (left < middle) {
        if (right < count && is_before(&segments[order[right]], &segments[scratch[left]]))
            order[at++] = order[right++];
        else
            order[at++] = scratch[left++];
    }
}

/* A stable merge sort, which leaves two runs alone if they are in order. */
static void sort_windows(const struct compact_segment *segments, uint32_t *order, uint32_t count,
                         uint32_t *scratch)
{
    for (uint32_t width = 1; width < count; width *= 2)
        for (uint32_t first = 0; first + width < count; first += 2 * width)
            merge(segments, order + first, width, min_u32(2 * width, count - first), scratch);
}

/* What the first pass finds out about a database. */
struct group {
    const struct compact_segment *last; /* Its latest segment so far. */
    uint32_t count, end;
    bool is_unsorted; /* Usually, its windows are in the order of the log already. */
};

enum err compact_sort(const struct compact_segment *segments, uint32_t count, uint32_t *scratch,
                      uint32_t *ret_order)
{
    struct group *groups;
    uint32_t databases = 0;

    for (uint32_t i = 0; i < count; i++)
        databases = max_u32(databases, segments[i].database + 1);
    groups = calloc((size_t)databases + 1, sizeof *groups);
    if (groups == NULL)
        return err_set(ERR_NO_MEMORY, "a plan for %u databases", databases);
    for (uint32_t i = 0; i < count; i++) {
        struct group *group = &groups[segments[i].database];

        group->is_unsorted |= group->last != NULL && is_before(&segments[i], group->last);
        group->last = &segments[i];
        group->count++;
    }
    for (uint32_t i = 1; i < databases; i++)
        groups[i].end = groups[i - 1].end + groups[i - 1].count;
    /* Each `end` is where its database starts, and this advances it to where that ends. */
    for (uint32_t i = 0; i < count; i++)
        ret_order[groups[segments[i].database].end++] = i;
    for (uint32_t i = 0; i < databases; i++)
        if (groups[i].is_unsorted)
            sort_windows(segments, ret_order + groups[i].end - groups[i].count, groups[i].count,
                         scratch);
    free(groups);
    return ERR_OK;
}
