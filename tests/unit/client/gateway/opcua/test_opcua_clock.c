#include "client/gateway/opcua/opcua_clock.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "storage/base/clk.h"

#define NOW_S  INT64_C(1800000000)
#define NOW    (NOW_S * NS_PER_S)
#define YEAR_S (INT64_C(365) * 86400)

static struct opcua_clock server;
static struct opcua_stamps last;
static struct opcua_arrival arrival = {.setting = OPCUA_TIME_CHECKED, .now_ns = NOW};

static UA_DateTime at(int64_t from_now_s)
{
    return UA_DateTime_fromUnixTime(NOW_S + from_now_s);
}

/* Returns the time of a sample, in ns from now. */
static int64_t stamp(UA_DateTime source, UA_DateTime seen, UA_StatusCode status, bool is_first)
{
    UA_DataValue sample = {.sourceTimestamp = source, .serverTimestamp = seen, .status = status};

    arrival.is_first = is_first;
    return opcua_clock_stamp(&server, &last, &sample, &arrival) - NOW;
}

Test(opcua_clock, only_a_proven_offset_is_corrected_and_it_does_not_flutter)
{
    opcua_clock_observe(&server, at(5), NOW, NOW);
    opcua_clock_observe(&server, at(-30), NOW - 30 * NS_PER_S, NOW);
    opcua_clock_observe(&server, 0, NOW, NOW);
    opcua_clock_observe(&server, INT64_MAX, NOW, NOW);
    cr_assert_eq(server.offset_s, 0);
    opcua_clock_observe(&server, at(3600) - UA_DATETIME_MSEC, NOW - NS_PER_S, NOW);
    cr_assert_eq(server.offset_s, 3600);
    opcua_clock_observe(&server, at(3602), NOW, NOW);
    cr_assert_eq(server.offset_s, 3600);
    cr_assert_eq(opcua_clock_to_site(&server, at(3599), NOW), NOW - NS_PER_S);
    cr_assert_eq(opcua_clock_to_server(&server, NOW), at(3600));
    opcua_clock_observe(&server, at(1), NOW, NOW);
    cr_assert_eq(server.offset_s, 0);
}

Test(opcua_clock, queued_samples_keep_their_time_when_the_clock_is_set)
{
    opcua_clock_observe(&server, at(-YEAR_S), NOW, NOW);
    opcua_clock_observe(&server, at(0), NOW, NOW);
    cr_assert_eq(opcua_clock_to_site(&server, at(-YEAR_S - 2), NOW), NOW - 2 * NS_PER_S);
    cr_assert_eq(opcua_clock_to_site(&server, at(-1), NOW), NOW - NS_PER_S);
}

Test(opcua_clock, an_implausible_timestamp_yields_to_the_next)
{
    const UA_DateTime useless[] = {
        0, UA_DATETIME_UNIX_EPOCH, at(5 - NOW_S), at(7200), INT64_MAX, INT64_MIN};

    for (int64_t i = 0; i < 6; i++)
        cr_assert_eq(stamp(useless[i], at(i - 9), 0, false), (i - 9) * NS_PER_S);
    cr_assert_eq(stamp(0, 0, 0, false), 0);
    cr_assert_eq(stamp(0, 0, 0, false), 1);
}

Test(opcua_clock, a_timestamp_that_stands_still_replaces_no_row)
{
    cr_assert_eq(stamp(at(-YEAR_S), at(-9), 0, true), -YEAR_S * NS_PER_S);
    cr_assert_eq(stamp(at(-YEAR_S), at(-7), 0, false), -7 * NS_PER_S);
    cr_assert_eq(stamp(at(-YEAR_S), at(-6), 0, true), -6 * NS_PER_S);
    cr_assert_eq(stamp(at(-YEAR_S), at(-6), 0, false), 0);
}

Test(opcua_clock, a_recovery_comes_after_its_failure)
{
    cr_assert_eq(stamp(at(-50), at(-50), 0, true), -50 * NS_PER_S);
    cr_assert_eq(stamp(at(-9), at(-9), UA_STATUSCODE_BADNOCOMMUNICATION, false), -9 * NS_PER_S);
    cr_assert_eq(stamp(at(-50), at(-3), 0, false), -3 * NS_PER_S);
}

Test(opcua_clock, a_source_that_is_behind_yields_to_the_server_for_good)
{
    cr_assert_eq(stamp(at(-3650), at(-50), 0, true), -3650 * NS_PER_S);
    cr_assert_eq(last.error_s, 0);
    cr_assert_eq(stamp(at(-3640), at(-40), 0, false), -40 * NS_PER_S);
    cr_assert_eq(last.error_s, -3600);
    cr_assert_eq(stamp(at(-31), at(-30), 0, false), -30 * NS_PER_S);
    cr_assert_eq(last.error_s, 0);
}

Test(opcua_clock, a_right_clock_keeps_its_timestamps_through_a_backlog)
{
    cr_assert_eq(stamp(at(-9000), at(-8000), 0, true), -9000 * NS_PER_S);
    cr_assert_eq(stamp(at(-7030), at(-7000), 0, false), -7030 * NS_PER_S);
    cr_assert_eq(stamp(0, at(-6900), UA_STATUSCODE_BADNOCOMMUNICATION, false), -6900 * NS_PER_S);
    cr_assert_eq(stamp(at(-6000), at(-5), 0, false), -6000 * NS_PER_S);
    cr_assert_eq(stamp(at(-3000), at(-5), 0, false), -3000 * NS_PER_S);
    cr_assert_eq(stamp(at(-2), at(-1), 0, false), -2 * NS_PER_S);
    cr_assert_eq(last.error_s, 0);
}

Test(opcua_clock, one_tie_and_a_read_that_overtakes_do_not_change_the_clock)
{
    (void)stamp(at(-9), at(-9), 0, true);
    cr_assert_eq(stamp(at(-4), at(-4), 0, false), -4 * NS_PER_S);
    cr_assert_eq(stamp(at(-4), at(-4), 0, false), -4 * NS_PER_S + 1);
    cr_assert_eq(stamp(at(-1), at(-1), 0, true), -1 * NS_PER_S);
    cr_assert_eq(stamp(at(-3), at(-2), 0, false), -3 * NS_PER_S);
    cr_assert_eq(last.clock, OPCUA_TIME_SOURCE);
}

Test(opcua_clock, two_timestamps_that_are_behind_yield_to_the_arrival)
{
    arrival.after_ns = NOW - NS_PER_S;
    (void)stamp(at(-3650), at(-3650), 0, true);
    cr_assert_eq(stamp(at(-3600), at(-3600), 0, false), 0);
    cr_assert_eq(last.error_s, -3599);
}

Test(opcua_clock, the_setting_names_the_clock)
{
    const int64_t expected_s[] = {-3600, -7, 0};

    for (arrival.setting = 0; arrival.setting < OPCUA_TIME_CHECKED; arrival.setting++) {
        last = (struct opcua_stamps){0};
        (void)stamp(at(-3700), at(-9), 0, true);
        cr_assert_eq(stamp(at(-3600), at(-7), 0, false) / NS_PER_S, expected_s[arrival.setting]);
        cr_assert_eq(last.error_s, 0);
    }
}

Test(opcua_clock, a_named_source_clock_is_wrong_only_while_it_stands_still)
{
    arrival.setting = OPCUA_TIME_SOURCE;
    (void)stamp(at(-120), at(0), 0, true);
    (void)stamp(at(-120), at(0), 0, false);
    cr_assert_eq(last.error_s, 0);
    arrival.now_ns += 5 * NS_PER_S;
    (void)stamp(at(-120), at(5), 0, false);
    cr_assert_eq(last.error_s, -125);
    (void)stamp(at(-115), at(5), 0, false);
    cr_assert_eq(last.error_s, 0);
}

/* A PLC stamps with this offset and resolution. Its variable changes at each step, with a failure
 * now and then, and repeats every 2 s. */
static void expect_rising_times(int64_t offset_s, UA_DateTime resolution, UA_DateTime step)
{
    int64_t before_ns = INT64_MIN;

    last = (struct opcua_stamps){0};
    arrival.repeat_ns = 2 * NS_PER_S;
    for (int i = 0; i < 100; i++) {
        UA_DateTime now = at(0) + i * step;
        int64_t time_ns;

        arrival.now_ns = NOW + i * step * 100 + NS_PER_MS;
        time_ns = NOW + stamp((now + offset_s * UA_DATETIME_SEC) / resolution * resolution, now,
                              i % 17 == 16 ? UA_STATUSCODE_BAD : 0, i == 0);
        cr_assert_gt(time_ns, before_ns, "offset %d, sample %d", (int)offset_s, i);
        cr_assert(i == 0 || llabs(time_ns - arrival.now_ns) < 62 * NS_PER_S);
        before_ns = time_ns;
        if (arrival.now_ns / arrival.repeat_ns * arrival.repeat_ns > time_ns)
            before_ns = last.repeated_ns = arrival.now_ns / arrival.repeat_ns * arrival.repeat_ns;
    }
}

Test(opcua_clock, samples_keep_their_order_whatever_the_clock_of_the_source)
{
    const int64_t offsets_s[] = {0, -3, 3, -59, 59, -70, 70, -3600, 3600, -14 * YEAR_S};

    for (size_t i = 0; i < sizeof offsets_s / sizeof *offsets_s; i++) {
        for (UA_DateTime resolution = 1; resolution <= UA_DATETIME_SEC; resolution *= 10) {
            expect_rising_times(offsets_s[i], resolution, 400 * UA_DATETIME_MSEC);
            expect_rising_times(offsets_s[i], resolution, 7 * UA_DATETIME_SEC);
        }
    }
}
