#include "storage/compaction/reclaim.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"

enum {
    /* A merge rewrites at most this many bytes for each that it may free. With twice the slack's
     * ratio, some merge qualifies whenever the slack is exceeded. */
    REWRITE_RATIO_MAX = 2 * RECLAIM_SLACK_PART,
    COARSE_PART = 4, /* Evicting more than this fraction of a limit at once is too coarse. */
};

static int compare_windows(const void *a, const void *b)
{
    const struct compact_segment *left = a, *right = b;

    return (left->window_first_ns > right->window_first_ns) -
           (left->window_first_ns < right->window_first_ns);
}

static int compare_log_order(const void *a, const void *b)
{
    const struct compact_segment *left = a, *right = b;

    if (left->last_index != right->last_index)
        return left->last_index < right->last_index ? -1 : 1;
    return (left->number > right->number) - (left->number < right->number);
}

/* Estimate the bytes that segments[at] replaces in those from `first` on. If there are any, lower
 * `*oldest` to the first segment that has some.
 *
 * Late rows make the seals of a live stream overlap too. Merging those could leave one segment with
 * most of the database, which would then be evicted as a whole. So in that case, a segment that
 * extends the time range counts only if it starts exactly where an earlier one does. */
static uint64_t estimate(const struct compact_segment *segments, uint32_t first, uint32_t at,
                         bool is_coarse, uint32_t *oldest)
{
    const struct compact_segment *later = &segments[at];
    bool is_repeat = false;
    uint64_t bytes = 0;
    uint32_t found = at;

    for (uint32_t i = first; i < at; i++) {
        const struct compact_segment *earlier = &segments[i];

        if (earlier->bytes == 0)
            continue;
        is_repeat |= earlier->time_max_ns >= later->time_max_ns ||
                     earlier->time_min_ns == later->time_min_ns;
        if (earlier->time_min_ns <= later->time_max_ns &&
            later->time_min_ns <= earlier->time_max_ns) {
            bytes += earlier->bytes;
            found = min_u32(found, i);
        }
    }
    bytes = is_coarse && !is_repeat ? 0 : min_u64(bytes, later->bytes);
    if (bytes > 0)
        *oldest = min_u32(*oldest, found);
    return bytes;
}

/* If there are too many inputs, the newest are merged first, and a later plan adds the others. */
static void add_merge(struct reclaim *reclaim, const struct compact_segment *inputs, uint32_t count,
                      uint64_t replaced_bytes)
{
    struct seal_compaction merge = {0};
    uint64_t bytes = 0;

    CHECK(count >= 2);
    for (uint32_t i = 0; i < count; i++) {
        if (inputs[i].busy || inputs[i].corrupt)
            return;
        bytes += inputs[i].bytes;
        if (count - i <= SEAL_INPUTS_MAX)
            merge.inputs[merge.count++] = inputs[i].number;
    }
    if (reclaim->count < reclaim->capacity && bytes / REWRITE_RATIO_MAX <= replaced_bytes)
        reclaim->compactions[reclaim->count++] = merge;
}

static uint32_t seal_start(const struct compact_segment *segments, uint32_t at)
{
    while (at > 0 && segments[at - 1].last_index == segments[at].last_index)
        at--;
    return at;
}

/* Plan the merge that ends before `end`, if there is one, and return where the next may end. Its
 * inputs are adjacent and consist of whole seals, so none is in the way. */
static uint32_t plan_last(struct reclaim *reclaim, const struct compact_segment *segments,
                          uint32_t end, bool is_coarse)
{
    uint32_t first = end, oldest = seal_start(segments, end - 1);
    uint64_t bytes = 0, replaced = 0;

    while (first > 0 && bytes + segments[first - 1].bytes <= reclaim->bytes_max)
        bytes += segments[--first].bytes;
    while (first < end && seal_start(segments, first) != first)
        first++;
    if (first == end)
        return oldest;
    for (uint32_t at = end; at-- > oldest;) {
        replaced += estimate(segments, first, at, is_coarse, &oldest);
        oldest = seal_start(segments, oldest);
    }
    reclaim->replaced_bytes += replaced;
    if (replaced > 0)
        add_merge(reclaim, segments + oldest, end - oldest, replaced);
    return oldest;
}

void reclaim_plan(struct reclaim *reclaim, struct compact_segment *segments, uint32_t count)
{
    qsort(segments, count, sizeof *segments, compare_windows);
    /* Each turn takes a set of segments whose windows overlap no others. */
    for (uint32_t first = 0, end; first < count; first = end) {
        int64_t last_ns = segments[first].window_last_ns;
        uint64_t bytes = segments[first].bytes;

        for (end = first + 1; end < count && segments[end].window_first_ns <= last_ns; end++) {
            CHECK(segments[end].database == segments[first].database);
            if (segments[end].window_last_ns > last_ns)
                last_ns = segments[end].window_last_ns;
            bytes += segments[end].bytes;
        }
        qsort(segments + first, end - first, sizeof *segments, compare_log_order);
        for (uint32_t left = end - first; left > 1;)
            left = plan_last(reclaim, segments + first, left,
                             bytes > reclaim->size_limit / COARSE_PART);
    }
}
