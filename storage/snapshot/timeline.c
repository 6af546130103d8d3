#include "storage/snapshot/timeline.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/segment/segment.h"

/* Log order mostly follows time, so a search can skip this many consecutive segments together. */
enum { BUCKET_SEGMENTS = 64 };

/* All arrays are owned. */
struct timeline {
    _Atomic uint32_t refs;
    uint32_t count;
    struct segment **segments;      /* Each counted, in log order. */
    struct timeline_range *ranges;  /* The times of each segment. */
    struct timeline_range *buckets; /* The times of each BUCKET_SEGMENTS of them. */
    int64_t *starts_ns, *ends_ns;   /* The two ends of all `ranges`, each sorted. */
};

/* ---- Building ------------------------------------------------------------------------------ */

static void add_segment(struct timeline *timeline, struct segment *segment)
{
    const struct segment_info *info = segment_info(segment);
    uint32_t at = timeline->count++;
    struct timeline_range *bucket = &timeline->buckets[at / BUCKET_SEGMENTS];

    timeline->segments[at] = segment_ref(segment);
    timeline->ranges[at] = (struct timeline_range){info->time_min_ns, info->time_max_ns};
    timeline->starts_ns[at] = info->time_min_ns;
    timeline->ends_ns[at] = info->time_max_ns;
    if (at % BUCKET_SEGMENTS == 0)
        *bucket = timeline->ranges[at];
    bucket->from_ns = min_i64(bucket->from_ns, info->time_min_ns);
    bucket->last_ns = max_i64(bucket->last_ns, info->time_max_ns);
}

struct timeline *timeline_new(struct segment *const *segments, uint32_t count, uint32_t database)
{
    struct timeline *timeline = calloc(1, sizeof *timeline);
    size_t capacity = 1;

    if (timeline == NULL)
        return NULL;
    atomic_init(&timeline->refs, 1);
    for (uint32_t i = 0; i < count; i++)
        capacity += segment_info(segments[i])->database == database;
    timeline->segments = malloc(capacity * sizeof(struct segment *));
    timeline->ranges = malloc(capacity * sizeof *timeline->ranges);
    timeline->buckets = calloc(capacity / BUCKET_SEGMENTS + 1, sizeof *timeline->buckets);
    timeline->starts_ns = malloc(capacity * sizeof *timeline->starts_ns);
    timeline->ends_ns = malloc(capacity * sizeof *timeline->ends_ns);
    if (timeline->segments == NULL || timeline->ranges == NULL || timeline->buckets == NULL ||
        timeline->starts_ns == NULL || timeline->ends_ns == NULL) {
        timeline_unref(timeline);
        return NULL;
    }
    for (uint32_t i = 0; i < count; i++)
        if (segment_info(segments[i])->database == database)
            add_segment(timeline, segments[i]);
    qsort(timeline->starts_ns, timeline->count, sizeof *timeline->starts_ns, array_compare_i64);
    qsort(timeline->ends_ns, timeline->count, sizeof *timeline->ends_ns, array_compare_i64);
    return timeline;
}

struct timeline *timeline_ref(struct timeline *timeline)
{
    atomic_fetch_add_explicit(&timeline->refs, 1, memory_order_relaxed);
    return timeline;
}

void timeline_unref(struct timeline *timeline)
{
    /* Each release pairs with the acquire of the thread that drops the last reference. */
    if (timeline == NULL || atomic_fetch_sub_explicit(&timeline->refs, 1, memory_order_acq_rel) > 1)
        return;
    for (uint32_t i = 0; i < timeline->count; i++)
        segment_unref(timeline->segments[i]);
    free(timeline->segments);
    free(timeline->ranges);
    free(timeline->buckets);
    free(timeline->starts_ns);
    free(timeline->ends_ns);
    free(timeline);
}

/* ---- Searching ----------------------------------------------------------------------------- */

static uint32_t count_below(const int64_t *times_ns, uint32_t count, int64_t time_ns)
{
    uint32_t low = 0, high = count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (times_ns[middle] < time_ns)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* How many segments end before the range begins. */
static uint32_t count_ended(const struct timeline *timeline, struct timeline_range range)
{
    return count_below(timeline->ends_ns, timeline->count, range.from_ns);
}

/* How many segments begin before the range has ended. */
static uint32_t count_begun(const struct timeline *timeline, struct timeline_range range)
{
    return range.last_ns == INT64_MAX
               ? timeline->count
               : count_below(timeline->starts_ns, timeline->count, range.last_ns + 1);
}

static bool overlap(struct timeline_range a, struct timeline_range b)
{
    return a.from_ns <= b.last_ns && a.last_ns >= b.from_ns;
}

uint32_t timeline_count(const struct timeline *timeline, struct timeline_range range)
{
    return range.from_ns <= range.last_ns
               ? count_begun(timeline, range) - count_ended(timeline, range)
               : 0;
}

struct segment *timeline_next(const struct timeline *timeline, struct timeline_range range,
                              uint32_t *at)
{
    while (*at < timeline->count && range.from_ns <= range.last_ns) {
        if (!overlap(timeline->buckets[*at / BUCKET_SEGMENTS], range))
            *at += BUCKET_SEGMENTS - *at % BUCKET_SEGMENTS;
        else if (overlap(timeline->ranges[(*at)++], range))
            return timeline->segments[*at - 1];
    }
    return NULL;
}

struct timeline_range timeline_edge(const struct timeline *timeline, struct timeline_range range,
                                    bool newest, uint32_t count)
{
    uint32_t ended = count_ended(timeline, range), begun = count_begun(timeline, range);

    CHECK(range.from_ns <= range.last_ns);
    CHECK(count > 0);
    if (begun - ended <= count)
        return range;
    if (newest)
        range.from_ns = max_i64(range.from_ns, timeline->starts_ns[begun - count]);
    else
        range.last_ns = min_i64(range.last_ns, timeline->ends_ns[ended + count - 1]);
    return range;
}
