/*
 * Which timestamps are believed, and what becomes of the others. The rig's messages arrive at
 * 1800000000 s, which is 2027-01-15T08:00:00Z.
 */
#include "client/common/payload/payload_time.h"

#include "tests/support/payload_rig.h"

#define SECOND INT64_C(1000000000)

TestSuite(payload_time, .init = rig_open, .fini = rig_close);

static bool is_believed(const char *topic, int64_t number)
{
    char text[64];

    (void)snprintf(text, sizeof text, "{\"x\":1,\"ts\":%" PRId64 "}", number);
    cr_assert_eq(decode_bytes(topic, slice_from_text(text)), PAYLOAD_ROWS);
    cr_assert_eq(rig.result.implausible_times, !payload_row_has_time(rig.payload, 0));
    return payload_row_has_time(rig.payload, 0);
}

Test(payload_time, the_range_is_two_years_back_and_a_day_ahead)
{
    cr_expect(is_believed("a", 1800000000 - 731 * 86400));
    cr_expect(!is_believed("a", 1800000000 - 731 * 86400 - 1));
    cr_expect(is_believed("a", 1800000000 + 86400));
    cr_expect(!is_believed("a", 1800000000 + 86401));
    cr_expect(!is_believed("a", INT64_C(1900000000000)));
}

Test(payload_time, a_number_is_read_exactly_in_any_spelling)
{
    static const struct {
        const char *text;
        int64_t later_ns;
    } cases[] = {{"{\"x\":1,\"TS\":1800000000}", 0},
                 {"{\"x\":1,\"Time\":1.8e9}", 0},
                 {"{\"x\":1,\"tImestamp\":1800000000.25}", 250000000},
                 {"{\"x\":1,\"ts\":1800000000123}", 123000000},
                 {"{\"x\":1,\"ts\":1800000000123.000001}", 123000001},
                 {"{\"x\":1,\"ts\":1800000000000001}", 1000}};

    cr_assert_eq(decode_bytes("a", slice_from_text("{\"x\":1,\"y\":-999999999999999}")),
                 PAYLOAD_ROWS);
    payload_row(rig.payload, 0, 0, &rig.row);
    cr_expect_eq(rig.row.fields[1].bits, float_to_bits(-999999999999999.0));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(decode_bytes("a", slice_from_text(cases[i].text)), PAYLOAD_ROWS);
        payload_row(rig.payload, 0, 0, &rig.row);
        cr_expect_eq(rig.row.time_ns, 1800000000 * SECOND + cases[i].later_ns, "%s", cases[i].text);
    }
}

Test(payload_time, without_the_sites_time_only_old_timestamps_are_doubted)
{
    rig.arrival_ns = 0;
    cr_expect(is_believed("a", 1800000000));
    cr_expect(!is_believed("a", 1600000000));
}

Test(payload_time, an_unused_timestamp_is_a_field)
{
    expect("a", "{\"ts\":691200000,\"x\":1}", "a,topic=a ts=691200000,x=1");
    expect("a", "{\"x\":4,\"time\":12.75}", "a,topic=a x=4,time_=12.75");
    expect("a", "{\"TS\":21.4}", "a,topic=a TS=21.4");
    expect("a", "{\"time\":\"2036-02-07T06:28:16Z\"}", "a,topic=a time_=\"2036-02-07T06:28:16Z\"");
    expect("a", "{\"time\":{\"on\":3}}", "a,topic=a time_on=3");
    expect("d/events/rpc", "{\"params\":{\"ts\":31.5,\"x\":1}}", "shelly,device=d x=1,ts=31.5");
    expect("v3/a/devices/d/up",
           "{\"received_at\":\"2030-01-01T00:00:00Z\",\"uplink_message\":{\"f_cnt\":1}}",
           "ttn,application=a,device=d f_cnt=1,received_at=\"2030-01-01T00:00:00Z\"");
    cr_expect_eq(rig.result.left_out, 0);
}

Test(payload_time, a_second_time_is_a_field_unless_it_repeats_the_first)
{
    expect("a", "{\"time\":\"2027-01-15T08:00:00Z\",\"ts\":1800000000.5,\"x\":1}",
           "a,topic=a x=1 1800000000500000000");
    expect("a", "{\"timestamp\":1799990000,\"ts\":1800000000}",
           "a,topic=a timestamp=1799990000 1800000000000000000");
    expect("a", "{\"ts\":1800000000,\"time\":12.75}", "a,topic=a time_=12.75 1800000000000000000");
    cr_expect_eq(rig.result.implausible_times, 0);
    use_rules("[{topic: a, time: arrival}]");
    expect("a", "{\"ts\":1800000000,\"time\":12.75}", "a,topic=a time_=12.75");
}

Test(payload_time, a_local_time_is_a_field_whatever_its_distance_from_the_arrival)
{
    expect_json("a", "{'Time':'2027-01-15T13:45:10','x':1}",
                "a,topic=a Time='2027-01-15T13:45:10',x=1", 0, 0);
    expect_json("b", "{'Time':'2027-01-15T08:37:00','x':1}",
                "b,topic=b Time='2027-01-15T08:37:00',x=1", 0, 0);
    cr_expect_not_null(strstr(rig.result.doubt_reason, "set zone"));
    expect_json("c", "[{'ts':'2027-01-15 08:00','x':1},{'ts':'2027-01-15 09:00','x':2}]",
                "c,topic=c ts='2027-01-15 08:00',x=1\nc,topic=c ts='2027-01-15 09:00',x=2 @1", 1,
                0);
}

Test(payload_time, a_rule_can_trust_the_device)
{
    use_rules("[{topic: a, time: ts}, {topic: b, time: ts, trust_time: false},"
              " {topic: \"#\", trust_time: true}]");
    cr_expect(is_believed("a", 700000000));
    cr_expect(!is_believed("b", 700000000));
    cr_expect(is_believed("c", 700000000));
    expect("c", "m x=1 700000000", "m x=1 700000000000000000");
    expect("d/events/rpc", "{\"params\":{\"ts\":700000000,\"x\":1}}",
           "shelly,device=d x=1 700000000000000000");
}

Test(payload_time, an_uptime_is_not_believed_while_it_crosses_the_range)
{
    for (int64_t uptime_s = 60; uptime_s < 25 * INT64_C(86400); uptime_s += 600) {
        rig.arrival_ns = (1800000000 + uptime_s) * SECOND;
        cr_assert(!is_believed("millis", uptime_s * 1000 + uptime_s / 10), "%" PRId64, uptime_s);
        cr_assert(!is_believed("micros64", uptime_s * 1000000), "%" PRId64, uptime_s);
    }
    for (int64_t uptime_s = 5; uptime_s < 9000; uptime_s += 10) {
        rig.arrival_ns = (1810000000 + uptime_s) * SECOND;
        cr_assert(!is_believed("micros32", (uint32_t)(uptime_s * 1000000)), "%" PRId64, uptime_s);
    }
    cr_expect(is_believed("micros32", 1810009000), "the device has got the time");
}

Test(payload_time, a_backlog_is_believed_from_where_the_range_begins)
{
    for (int64_t i = 0; i < 2000; i++) {
        int64_t time_s = 1800000000 - 732 * INT64_C(86400) + i * 300;

        rig.arrival_ns = (1800000000 + i) * SECOND;
        cr_assert_eq(is_believed("a", time_s), time_s >= 1800000000 + i - 731 * INT64_C(86400));
    }
}
