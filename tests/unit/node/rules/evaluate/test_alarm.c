#include <criterion/criterion.h>

#include "node/rules/evaluate/alarm.h"

static struct scan_value text(const char *value)
{
    return (struct scan_value){
        .type = FIELD_STRING, .size = (uint32_t)strlen(value), .text = value};
}

static struct scan_value of(unsigned type, uint64_t bits)
{
    return (struct scan_value){.type = type, .bits = bits};
}

Test(alarm, values_of_every_type_are_compared_with_the_limit)
{
    const struct {
        enum alarm_condition condition;
        const char *limit; /* A quote before it makes it text. */
        struct scan_value value;
        enum alarm_reading expected;
    } cases[] = {
        {ALARM_ABOVE, "250", of(FIELD_FLOAT, float_to_bits(250.5)), ALARM_BAD},
        {ALARM_ABOVE, "250", of(FIELD_FLOAT, float_to_bits(250)), ALARM_GOOD},
        {ALARM_ABOVE, "250", of(FIELD_FLOAT, 0x7ff0000000000000), ALARM_BAD},
        {ALARM_ABOVE, "250", of(FIELD_FLOAT, 0x7ff0000000000002), ALARM_UNKNOWN},
        {ALARM_ABOVE, "-1", of(FIELD_UINT, UINT64_MAX), ALARM_BAD},
        {ALARM_ABOVE, "20", text(" +31.5\r\n"), ALARM_BAD},
        {ALARM_ABOVE, "20", text("3"), ALARM_GOOD},
        {ALARM_ABOVE, "20", text("n/a"), ALARM_UNKNOWN},
        {ALARM_ABOVE, "20", text(""), ALARM_UNKNOWN},
        {ALARM_BELOW, "0.5", of(FIELD_INT, (uint64_t)-3), ALARM_BAD},
        {ALARM_BELOW, "0.5", of(FIELD_BOOL, 1), ALARM_GOOD},
        {ALARM_EQUAL, "\"FAULT", text("FAULT"), ALARM_BAD},
        {ALARM_EQUAL, "\"FAULT", text("fault"), ALARM_GOOD},
        {ALARM_EQUAL, "\"01", text("1"), ALARM_GOOD},
        {ALARM_EQUAL, "\"3", of(FIELD_INT, 3), ALARM_BAD},
        {ALARM_EQUAL, "3", text("3.0"), ALARM_BAD},
        {ALARM_EQUAL, "3", text("OK"), ALARM_GOOD},
        {ALARM_EQUAL, "true", of(FIELD_BOOL, 1), ALARM_BAD},
        {ALARM_EQUAL, "false", text("False"), ALARM_BAD},
        {ALARM_EQUAL, "9007199254740993", of(FIELD_INT, 9007199254740993), ALARM_BAD},
        {ALARM_EQUAL, "9007199254740993", of(FIELD_INT, 9007199254740992), ALARM_GOOD},
        {ALARM_EQUAL, "\"FAULT", text(" FAULT  "), ALARM_BAD},
        {ALARM_EQUAL, "\"FAULT\r\n", text("FAULT\r\n"), ALARM_BAD},
        {ALARM_EQUAL, "\"FAULT\r\n", text("FAULT"), ALARM_BAD},
        {ALARM_EQUAL, "\"+A", text("A"), ALARM_GOOD},
        {ALARM_EQUAL, "\"FAULT", of(FIELD_FLOAT, 0), ALARM_GOOD},
        {ALARM_EQUAL, "\"FAULT", of(FIELD_FLOAT, 0x7ff0000000000002), ALARM_UNKNOWN},
        {ALARM_EQUAL, "\"FAULT", text("Offline"), ALARM_UNKNOWN},
        {ALARM_EQUAL, "\"offline", text("offline"), ALARM_BAD},
        {ALARM_EQUAL, "\"offline", text("unavailable"), ALARM_UNKNOWN},
        {ALARM_EQUAL, "\"", text(" "), ALARM_BAD},
        {ALARM_EQUAL, "3", text("NaN"), ALARM_UNKNOWN},
        {ALARM_EQUAL, "\"FAULT", text(""), ALARM_GOOD},
        {ALARM_EQUAL, "\"FAULT", text("none"), ALARM_GOOD},
        {ALARM_ABOVE, "3", text(""), ALARM_UNKNOWN},
        {ALARM_SILENT, "", text("n/a"), ALARM_UNKNOWN},
        {ALARM_SILENT, "", text("RUN"), ALARM_GOOD},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        bool is_quoted = cases[i].limit[0] == '"';
        struct alarm alarm = {
            .condition = cases[i].condition,
            .limit = alarm_limit_of(slice_from_text(cases[i].limit + is_quoted), is_quoted)};
        double number;

        cr_expect_eq(alarm_classify(&alarm, cases[i].value, true, &number), cases[i].expected,
                     "%zu", i);
    }
}
