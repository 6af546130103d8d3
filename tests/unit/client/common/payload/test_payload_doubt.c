/*
 * Missed identities and times, and ordinary devices that must raise no alarm. The first message
 * arrives at 1800000000 s, which is 2027-01-15T08:00:00Z.
 */
#include "client/common/payload/payload_doubt.h"

#include <stdarg.h>

#include "storage/text/quote.h"
#include "tests/support/payload_rig.h"

#define SECOND INT64_C(1000000000)

TestSuite(payload_doubt, .init = rig_open, .fini = rig_close);

/* Decode a message, with ' for ", `after_ms` after the last one. */
static __attribute__((format(printf, 2, 3))) enum payload_doubt send(int64_t after_ms,
                                                                     const char *format, ...)
{
    static char text[1024];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    for (char *at = text; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    rig.arrival_ns += after_ms * 1000000;
    cr_assert_eq(decode_bytes("a", slice_from_text(text)), PAYLOAD_ROWS);
    cr_assert_eq(rig.result.left_out, 0);
    return rig.result.doubt;
}

static void expect_advice(const char *advice)
{
    cr_expect(rig.result.doubt == PAYLOAD_DOUBT_LIKELY &&
                  strstr(rig.result.doubt_reason, advice) != NULL,
              "%d: %s", rig.result.doubt, rig.result.doubt_reason);
}

/* A time near the last arrival. Its first 19 characters are a local time. */
static struct quote clock_at(int64_t offset_s)
{
    return quote_time(rig.arrival_ns + offset_s * SECOND);
}

Test(payload_doubt, records_that_collide_name_the_text_that_tells_them_apart)
{
    static const char minew[] = "[{'ts':1799999999,'type':'Gateway','mac':'G','free':9},"
                                "{'ts':1799999999,'type':'S1','mac':'A','temp':-18},"
                                "{'ts':1799999999,'type':'S2','mac':'B','temp':21},"
                                "{'ts':1799999999,'type':'S2','mac':'C','temp':4}]";

    (void)send(1, minew);
    expect_advice("set tags: [\"mac\"]");
    (void)send(1, "{'samples':[{'ts':1799999999,'x':1,'at':{'room':'a'}},"
                  "{'ts':1799999999,'x':1,'at':{'room':'b'}}]}");
    expect_advice("set rows: \"samples\", tags: [\"at.room\"]");
    use_rules("[{topic: a, tags: [mac]}]");
    cr_expect_eq(send(1, minew), PAYLOAD_DOUBT_NONE);
    use_rules("[{topic: a, types: {mac: string, type: string}}]");
    cr_expect_eq(send(1, minew), PAYLOAD_DOUBT_NONE);
}

Test(payload_doubt, samples_whose_state_changes_do_not_collide)
{
    cr_expect(!send(1, "[{'ts':1799999998,'s':'on','x':1},{'ts':1799999999,'s':'off','x':2}]"));
    cr_expect(!send(1, "[{'ts':1799999999,'s':'on','x':1},{'ts':1799999999,'s':'on','x':2},"
                       "{'ts':1799999999,'s':'off','x':2}]"));
    cr_expect(!send(1, "[{'ts':1799999999,'log':'open'},{'ts':1799999999,'log':'close'}]"));
    cr_expect(!send(1, "[{'ts':1799999999,'x':'1.5'},{'ts':1799999999,'x':'2.5'}]"));
    cr_expect(!send(1, "[{'x':1,'status':'OK'},{'x':2,'status':'Bad'}]"));
    cr_expect(!send(1, "[{'ts':10,'s':'on','x':1},{'ts':20,'s':'off','x':2}]"));
}

Test(payload_doubt, identities_that_alternate_are_noticed_in_their_second_round)
{
    for (unsigned i = 0; i < 44; i++) {
        enum payload_doubt doubt = send(1000, "{'devEUI':'24e124f0d%07u','temp':%u}", i % 40, i);

        cr_assert_eq(doubt, i < 43 ? PAYLOAD_DOUBT_NONE : PAYLOAD_DOUBT_POSSIBLE, "%u", i);
    }
    cr_expect_not_null(strstr(rig.result.doubt_reason, "set tags: [\"devEUI\"]"));
}

Test(payload_doubt, a_text_of_any_form_that_partitions_a_measurement_is_a_warning)
{
    static const char *const forms[] = {"192.168.1.1", "10", "Pump ", "P", "насос", "24e124f0d00"};

    for (unsigned form = 0; form < 6; form++) {
        for (unsigned i = 0; i < 12; i++) {
            enum payload_doubt doubt = send(1000, "{'n':%u,'k%u':'%s%u','x':%d.%u}", i, form,
                                            forms[form], i % 2, i % 2 == 0 ? 20 : -18, i % 7);

            cr_assert_eq(doubt, (enum payload_doubt)((i >= 5) + (i >= 9)), "%s %u", forms[form], i);
        }
        expect_advice("set tags: [\"k");
    }
}

Test(payload_doubt, actions_steps_and_access_points_are_no_warning)
{
    uint32_t noise = 1;

    for (unsigned i = 0; i < 2000; i++) {
        noise = noise * 1664525 + 1013904223;
        cr_assert_lt(send(1000,
                          "{'action':'button_%u_single','state':'STEP_%u0','color':'%s',"
                          "'wifi':{'BSSId':'7C:FF:4D:18:FB:5%u','RSSI':%u},'n':%u,'red':%u}",
                          i % 2, i % 3, i % 2 == 0 ? "FF0000" : "FFFF00", i % 2, noise >> 28, i,
                          i % 2 * 255),
                     PAYLOAD_DOUBT_LIKELY, "%u: %s", i, rig.result.doubt_reason);
    }
}

Test(payload_doubt, numbered_records_are_devices_unless_their_numbers_count_on)
{
    static const char ids[] = "[{'id':1,'t':20},{'id':2,'t':-18}]";

    cr_expect_eq(send(1, ids), PAYLOAD_DOUBT_POSSIBLE);
    (void)send(1, ids);
    expect_advice("set tags: [\"id\"] in a rule, or else types: {\"id\": float}");
    for (unsigned i = 10; i < 30; i += 2)
        cr_assert(!send(1, "[{'id':%u,'t':20},{'id':%u,'t':21}]", i, i + 1));
    cr_expect_eq(send(1, "[{'slave':1,'t':20},{'slave':2,'t':-18}]"), PAYLOAD_DOUBT_POSSIBLE);
    use_rules("[{topic: a, types: {id: float}}]");
    cr_expect(!send(1, ids));
}

Test(payload_doubt, a_list_by_position_is_a_warning_only_if_its_names_move)
{
    static const char format[] = "{'schedule':[{'days':'%s','hour':7},{'days':'%s','hour':19}]}";

    cr_expect(
        !send(1, "{'relays':[{'ison':true,'source':'input'},{'ison':false,'source':'http'}]}"));
    for (unsigned i = 0; i < 9; i++)
        cr_assert_eq(send(1, format, "everyday", "workdays"), PAYLOAD_DOUBT_POSSIBLE);
    for (unsigned i = 0; i < 4; i++)
        (void)send(1, format, i % 2 == 0 ? "a" : "b", i % 2 == 0 ? "b" : "a");
    expect_advice("set rows and name");
}

Test(payload_doubt, a_time_that_lags_is_a_warning_only_if_it_catches_up)
{
    for (unsigned i = 0; i < 20; i++)
        cr_assert_lt(send(10000, "{'last_seen':'%s','x':1}", clock_at(-3600).text),
                     PAYLOAD_DOUBT_LIKELY);
    cr_expect_eq(rig.result.doubt, PAYLOAD_DOUBT_POSSIBLE);
    for (int64_t i = 1; i < 5; i++)
        (void)send(1, "{'last_seen':'%s','x':1}", clock_at(300 * i - 3600).text);
    expect_advice("set time: \"last_seen\"");
}

Test(payload_doubt, a_line_of_a_log_is_text_and_no_broken_json)
{
    expect("a", "[D][sensor:094]: x=1", "a,topic=a value_string=\"[D][sensor:094]: x=1\"");
    expect_rejected("a", "[1,2]x", "JSON");
    expect_rejected("a", "[oops]", "JSON");
}

Test(payload_doubt, states_quantities_and_batches_are_no_identities)
{
    static const char *const states[] = {"running", "stopped", "E12",   "12:30:05",
                                         "21.5C",   "1200rpm", "-67dBm"};

    for (unsigned i = 0; i < 600; i++) {
        cr_assert(!send(1000,
                        "{'state':'%s','event':'ev-%u','recipe':'mix-%u','mac':'AC:01:7F','x':1}",
                        states[i % 7], i, i / 10 % 3),
                  "%u: %s", i, rig.result.doubt_reason);
    }
}

Test(payload_doubt, a_message_that_is_decoded_again_changes_nothing)
{
    for (unsigned retry = 0; retry < 5; retry++) {
        for (unsigned i = 0; i < 8; i++)
            cr_assert(!send(i == 0 ? -7 : 1, "{'event':'ev-00%u','x':1}", i));
    }
}

Test(payload_doubt, a_list_whose_records_have_times_is_told_how_to_become_rows)
{
    static const char qingping[] =
        "{'sensorData':[{'timestamp':{'value':1799999000},'co2':{'value':500}},"
        "{'timestamp':{'value':1799999900},'co2':{'value':600}}]}";

    (void)send(1, qingping);
    expect_advice("set rows: \"sensorData\", time: \"timestamp.value\" in");
    use_rules("[{topic: a, rows: sensorData, time: timestamp.value}]");
    cr_expect_eq(send(1, qingping), PAYLOAD_DOUBT_NONE);
    cr_expect_str_eq(rows_text(), "a,topic=a co2_value=500 1799999000000000000\n"
                                  "a,topic=a co2_value=600 1799999900000000000");
}

Test(payload_doubt, a_member_with_the_times_of_a_backlog_is_named)
{
    for (unsigned i = 0; i < 3; i++)
        cr_assert(!send(10000, "{'t':'%s','x':1}", clock_at(10).text), "it is live");
    (void)send(3600000, "{'t':'%s','x':1}", clock_at(20).text);
    expect_advice("set time: \"t\" in");
    use_rules("[{topic: a, time: t}]");
    cr_expect(!send(1, "{'t':'%s','x':1}", clock_at(-3000).text));
}

Test(payload_doubt, the_times_of_events_are_not_those_of_the_readings)
{
    for (unsigned i = 0; i < 50; i++) {
        cr_assert(!send(600000, "{'boot':1799000000,'cleaned':%u,'next':%u,'x':1}",
                        1800000000 + i / 3 * 1800, 1800009000 + i * 600),
                  "%u", i);
    }
}

Test(payload_doubt, a_local_clock_is_trusted_once_it_keeps_pace_until_it_sends_a_backlog)
{
    static const char format[] = "{'Time':'%.19s','x':1}";

    cr_expect_eq(send(1, format, clock_at(3600).text), PAYLOAD_DOUBT_POSSIBLE);
    for (unsigned i = 0; i < 5; i++)
        cr_assert_eq(send(300000, format, clock_at(3900).text), PAYLOAD_DOUBT_NONE);
    cr_expect_eq(send(300000, format, clock_at(7500).text), PAYLOAD_DOUBT_POSSIBLE, "summer time");
    cr_expect_eq(send(300000, format, clock_at(7500).text), PAYLOAD_DOUBT_NONE);
    rig.arrival_ns += 8 * 3600 * SECOND;
    for (int64_t i = 32; i > 0; i--)
        cr_assert_geq(send(100, format, clock_at(7200 - 900 * i).text), PAYLOAD_DOUBT_POSSIBLE);
    expect_advice("set zone");
}
