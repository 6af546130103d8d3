#include "client/gateway/opcua/opcua_clock.h"

#include <criterion/criterion.h>

#include "storage/base/clk.h"

#define NOW_S  INT64_C(1800000000)
#define NOW    (NOW_S * NS_PER_S)
#define YEAR_S (INT64_C(365) * 86400)

static struct opcua_clock server;
static struct opcua_stamps last;

static UA_DateTime at(int64_t from_now_s)
{
    return UA_DateTime_fromUnixTime(NOW_S + from_now_s);
}

/* Returns the time of a sample, in ns from now. */
static int64_t stamp(UA_DateTime source, UA_DateTime seen, UA_StatusCode status, bool is_first)
{
    UA_DataValue sample = {.sourceTimestamp = source, .serverTimestamp = seen, .status = status};

    return opcua_clock_stamp(&server, &last, &sample, is_first, NOW) - NOW;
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
    cr_assert_eq(stamp(at(-YEAR_S), at(-8), 0, true), -YEAR_S * NS_PER_S);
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
