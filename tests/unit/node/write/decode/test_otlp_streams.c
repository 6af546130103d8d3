#include <criterion/criterion.h>

#include "node/write/decode/otlp_streams.h"
#include "storage/base/types.h"

enum { MINUTE = 60, HOUR = 3600 };

static struct otlp_streams streams;

/* Returns whether the point is rejected. */
static bool add_to(uint64_t series, uint32_t stream, int64_t time_s, uint32_t now_s)
{
    struct otlp_streams_point point = {key_hash(&series, sizeof series), stream, stream,
                                       (1700000000 + time_s) * 1000};

    if (!otlp_streams_admit(&streams, &point, now_s))
        return true;
    otlp_streams_add(&streams, &point, now_s);
    return false;
}

static bool add(uint32_t stream, int64_t time_s)
{
    return add_to(0, stream, time_s, 0);
}

/* Each letter is the next point of that stream. Returns the number of rejected points. */
static unsigned play(const char *letters, int64_t first_s, int64_t step_s)
{
    unsigned conflicts = 0;

    for (int64_t i = 0; letters[i] != '\0'; i++)
        conflicts += add((uint32_t)letters[i], first_s + i * step_s);
    return conflicts;
}

Test(otlp_streams, after_its_third_return_only_the_owner_is_admitted_until_the_fix)
{
    cr_assert_eq(play("ABABABA", 0, 30), 0);
    cr_assert(add('B', 210) && add('C', 215));
    cr_assert_not(add('A', 215), "a rejected point is not there to be overwritten");
    cr_assert_eq(play("AAAA", 270, HOUR), 0);
    cr_assert_eq(play("CAC", 4 * HOUR, 1), 0);
}

Test(otlp_streams, another_stream_takes_over_five_minutes_after_the_owner_has_ended)
{
    cr_assert_eq(play("ABABABA", 0, MINUTE), 0);
    cr_assert_eq(play("BBBBB", 7 * MINUTE, MINUTE), 5);
    cr_assert_eq(play("BBBCCC", 12 * MINUTE, MINUTE), 0);
}

Test(otlp_streams, a_new_stream_loses_nothing_long_after_a_conflict)
{
    cr_assert_eq(play("ABABABAB", 0, MINUTE), 1);
    cr_assert_eq(play("CCCCC", 3 * HOUR, MINUTE), 0);
}

Test(otlp_streams, a_point_that_was_admitted_but_not_stored_leaves_no_trace)
{
    struct otlp_streams_point point = {.series = 1, .stream = 'A', .content = 1, .time_ms = 1000};

    cr_assert(otlp_streams_admit(&streams, &point, 0));
    point.content = 2;
    cr_assert(otlp_streams_admit(&streams, &point, 0));
}

Test(otlp_streams, hourly_sensors_and_unequal_intervals_are_found)
{
    cr_assert_eq(play("ABABABAB", 0, HOUR / 2), 1);
    cr_assert_eq(play("CDDDDDDDCDDDDDDDCDDDDDDDCDC", 10 * HOUR, 2 * MINUTE), 1);
}

Test(otlp_streams, many_workers_are_found_again_after_all_have_restarted)
{
    for (uint32_t generation = 0; generation < 3; generation++) {
        unsigned conflicts = 0;

        for (uint32_t i = 0; i < 10 * MINUTE; i++)
            conflicts += add(generation * 100 + i % 60, generation * 10 * MINUTE + i);
        cr_assert_gt(conflicts, 0);
    }
}

Test(otlp_streams, machines_whose_clocks_differ_are_found)
{
    for (int64_t series = 0; series < 2; series++) {
        int64_t ahead_s = series == 0 ? 10 * MINUTE + 1 : -10 * MINUTE - 1;
        unsigned conflicts = 0;

        for (int64_t time_s = 0; time_s < 15 * MINUTE; time_s += MINUTE) {
            conflicts += add_to((uint64_t)series, 'A', time_s, 0);
            conflicts += add_to((uint64_t)series, 'B', time_s + ahead_s, 0);
        }
        cr_assert_gt(conflicts, 0);
    }
}

Test(otlp_streams, restarts_are_no_conflict_even_if_they_overlap)
{
    cr_assert_eq(play("AAABABABBBBBBBBBBBBBBBCBCCCDEFGHIJKLMNOPQRSSS", 0, 30), 0);
    /* A container has the same resource again after some restarts. */
    cr_assert_eq(play("AAAAABBBBBAAAAABBBBBAAAAABBBBBAAAAABBBBB", HOUR, 2 * MINUTE), 0);
}

Test(otlp_streams, retries_and_the_backlog_of_an_old_process_are_no_conflict)
{
    for (int64_t i = 0; i < 50; i++) {
        cr_assert_not(add('A', i) || add('B', 100 + i) || add('A', i) || add('B', 100 + i));
        cr_assert_not(add_to(1, 'B', 100 + i, 0) || add_to(1, 'A', i, 0));
    }
}

Test(otlp_streams, another_content_at_the_latest_time_is_a_conflict)
{
    cr_assert_not(add('A', 0) || add('B', 1));
    cr_assert(add('C', 0));
    cr_assert(add('C', 1));
    cr_assert_not(add('A', 0) || add('B', 1), "the stored points can still be retried");
}

Test(otlp_streams, series_take_turns_in_a_full_table)
{
    enum { CAPACITY = OTLP_STREAMS_BUCKETS * OTLP_STREAMS_WAYS, SERIES = 10 * CAPACITY };

    for (uint32_t turn = 0; turn < 2; turn++) {
        uint32_t now_s = turn * (OTLP_STREAMS_TURN_S + 1);
        unsigned conflicts = 0;

        for (uint32_t round = 0; round < 8; round++) {
            for (uint32_t i = 0; i < SERIES; i++)
                conflicts += add_to(turn * SERIES + i, round % 2, round, now_s);
        }
        cr_assert_eq(conflicts, CAPACITY);
    }
}
