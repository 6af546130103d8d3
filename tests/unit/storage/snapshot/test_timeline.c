/* A timeline gives the same results as a walk through all segments. */
#include <criterion/criterion.h>

#include "storage/segment/segment.h"
#include "storage/snapshot/timeline.h"
#include "tests/support/seed.h"

enum { SEGMENTS_MAX = 400, TIMES = 1000, DATABASE = 1 };

static struct segment *segments[SEGMENTS_MAX];
static uint32_t count;
static uint64_t seed;

static struct timeline_range any_range(int64_t from_ns, uint64_t length)
{
    struct timeline_range range = {from_ns, from_ns + (int64_t)seed_below(&seed, length)};

    if (seed_below(&seed, 50) == 0)
        range.from_ns = INT64_MIN;
    if (seed_below(&seed, 50) == 0)
        range.last_ns = INT64_MAX;
    return range;
}

/* Most segments follow each other in time, and some are late or wide. */
static void make_segments(void)
{
    count = (uint32_t)seed_below(&seed, SEGMENTS_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct timeline_range range = seed_below(&seed, 40) > 0
                                          ? any_range(i * TIMES / count, 5)
                                          : any_range((int64_t)seed_below(&seed, TIMES), 200);
        struct segment_info info = {.number = i + 1,
                                    .database = (uint32_t)seed_below(&seed, 2),
                                    .time_min_ns = range.from_ns,
                                    .time_max_ns = range.last_ns};

        cr_assert_eq(segment_new(disk_system(), "none", 0, &info, &segments[i]), ERR_OK);
    }
}

static bool overlaps(const struct segment_info *info, struct timeline_range range)
{
    return info->database == DATABASE && info->time_min_ns <= range.last_ns &&
           info->time_max_ns >= range.from_ns;
}

static void check_search(const struct timeline *timeline, struct timeline_range range)
{
    uint32_t at = 0, found = 0;

    for (uint32_t i = 0; i < count; i++) {
        if (!overlaps(segment_info(segments[i]), range))
            continue;
        cr_assert_eq(timeline_next(timeline, range, &at), segments[i]);
        found++;
    }
    cr_assert_null(timeline_next(timeline, range, &at));
    cr_assert_eq(timeline_count(timeline, range), found);
}

static void check_edge(const struct timeline *timeline, struct timeline_range range, bool newest)
{
    uint32_t wanted = 1 + (uint32_t)seed_below(&seed, 20), within = 0, inside = 0;
    struct timeline_range edge = timeline_edge(timeline, range, newest, wanted);

    cr_assert(range.from_ns <= edge.from_ns && edge.from_ns <= edge.last_ns &&
              edge.last_ns <= range.last_ns);
    cr_assert(newest ? edge.last_ns == range.last_ns : edge.from_ns == range.from_ns);
    for (uint32_t i = 0; i < count; i++) {
        const struct segment_info *info = segment_info(segments[i]);

        if (!overlaps(info, range))
            continue;
        within += newest ? info->time_min_ns >= edge.from_ns : info->time_max_ns <= edge.last_ns;
        inside += newest ? info->time_min_ns > edge.from_ns : info->time_max_ns < edge.last_ns;
    }
    cr_assert(within >= wanted || (edge.from_ns == range.from_ns && edge.last_ns == range.last_ns));
    cr_assert(inside < wanted || timeline_count(timeline, range) <= wanted);
}

Test(timeline, finds_what_a_walk_through_all_segments_finds)
{
    seed = seed_of_run("timeline");
    for (int round = 0; round < 30; round++) {
        struct timeline *timeline;

        make_segments();
        timeline = timeline_new(segments, count, DATABASE);
        cr_assert_not_null(timeline);
        for (int i = 0; i < 30; i++) {
            struct timeline_range range = any_range((int64_t)seed_below(&seed, TIMES), TIMES / 2);

            check_search(timeline, range);
            check_edge(timeline, range, i % 2 == 0);
        }
        cr_assert_eq(timeline_count(timeline, (struct timeline_range){TIMES, 0}), 0);
        timeline_unref(timeline);
        for (uint32_t i = 0; i < count; i++)
            segment_unref(segments[i]);
    }
}
