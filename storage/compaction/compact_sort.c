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

enum err compact_sort(const struct compact_segment *segments, uint32_t count, uint32_t *scratch,
                      uint32_t *ret_order)
{
    uint32_t databases = 0, *ends;

    for (uint32_t i = 0; i < count; i++)
        databases = max_u32(databases, segments[i].database + 1);
    ends = calloc((size_t)databases + 1, sizeof *ends);
    if (ends == NULL)
        return err_set(ERR_NO_MEMORY, "a plan for %u databases", databases);
    for (uint32_t i = 0; i < count; i++)
        ends[segments[i].database + 1]++;
    for (uint32_t i = 1; i < databases; i++)
        ends[i] += ends[i - 1];
    /* Each element is where its database starts, and this advances it to where that ends. */
    for (uint32_t i = 0; i < count; i++)
        ret_order[ends[segments[i].database]++] = i;
    for (uint32_t i = 0, first = 0; i < databases; first = ends[i++])
        sort_windows(segments, ret_order + first, ends[i] - first, scratch);
    free(ends);
    return ERR_OK;
}
