#include <criterion/criterion.h>
#include <math.h>

#include "client/common/protocol/binary_rows.h"

static const struct binary_field fields[] = {{{"bar", 3}, FIELD_FLOAT},
                                             {{"run hours", 9}, FIELD_INT},
                                             {{"cycles", 6}, FIELD_UINT},
                                             {{"on", 2}, FIELD_BOOL}};
enum { FIELDS = sizeof fields / sizeof *fields };

static struct binary_rows rows;
static struct bytes payload, line;

static void free_all(void)
{
    bytes_fini(&payload);
    bytes_fini(&line);
}

TestSuite(binary_rows, .fini = free_all);

static void put_row(const char *suffix, int64_t time, int64_t previous, const uint64_t *values,
                    uint32_t count)
{
    uint8_t row[128], *at = binary_rows_put_row(row, slice_from_text(suffix), time, previous);

    for (uint32_t i = 0; i < count; i++)
        at = binary_rows_put_value(at, values[i]);
    bytes_put(&payload, row, (size_t)(at - row));
}

static void put_two_rows(void)
{
    binary_rows_put_header(&payload, 2, slice_from_text("pump,id="), fields, FIELDS);
    put_row("7", INT64_MAX, 0, (uint64_t[]){float_to_bits(0.1), (uint64_t)-3, UINT64_MAX, 1},
            FIELDS);
    put_row("a\\ b", -5, INT64_MAX, (uint64_t[]){float_to_bits(-0.0), 0, 0, 0}, FIELDS);
}

static void expect_line(uint32_t at, const char *text)
{
    bytes_clear(&line);
    cr_assert_eq(binary_rows_line(&rows, at, &line), ERR_OK, "%s", err_detail());
    cr_assert(slice_is(bytes_text(&line), text), "%.*s", (int)line.size, line.data);
}

Test(binary_rows, rows_stand_for_lines)
{
    put_two_rows();
    cr_assert_eq(binary_rows_get(payload.data, payload.size, &rows), ERR_OK);
    cr_assert_eq(rows.count, 2);
    expect_line(0, "pump,id=7 bar=0.1,run\\ hours=-3i,cycles=18446744073709551615u,on=true "
                   "9223372036854775807\n");
    expect_line(1, "pump,id=a\\ b bar=-0,run\\ hours=0i,cycles=0u,on=false -5\n");
}

Test(binary_rows, the_bytes_are_those_of_the_specification)
{
    static const char expected[] = "\x02\x00\x08pump,id=\x01\x01\x03"
                                   "bar"
                                   "\x01"
                                   "7\x80\xc4\x9f\xd5\x0c\x00\x00\x00\x00\x00\x00\x04\x40"
                                   "\x01"
                                   "8\x02\x00\x00\x00\x00\x00\x00\x08\x40";

    binary_rows_put_header(&payload, 2, slice_from_text("pump,id="), fields, 1);
    put_row("7", 1700000000, 0, (uint64_t[]){float_to_bits(2.5)}, 1);
    put_row("8", 1700000001, 1700000000, (uint64_t[]){float_to_bits(3)}, 1);
    cr_assert(slice_equal(bytes_text(&payload), (struct slice){expected, sizeof expected - 1}));
}

Test(binary_rows, a_payload_of_another_size_is_invalid_and_still_tells_its_count)
{
    put_two_rows();
    bytes_put_u8(&payload, 0);
    for (size_t size = 0; size <= payload.size; size++) {
        cr_assert_eq(binary_rows_get(payload.data, size, &rows),
                     size == payload.size - 1 ? ERR_OK : ERR_INVALID);
        cr_assert_eq(rows.count, size < 2 ? 0 : 2);
    }
}

static void expect_invalid(const char *bytes, size_t size, const char *reason)
{
    cr_assert_eq(binary_rows_get((const uint8_t *)bytes, size, &rows), ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), reason), "%s", err_detail());
}

Test(binary_rows, each_limit_is_checked)
{
    static char prefix[BINARY_ROWS_NAMES_MAX];

    expect_invalid("\0\0", 2, "has 0 rows");
    expect_invalid("\1\1", 2, "has 257 rows");
    cr_assert_eq(rows.count, 0);
    expect_invalid("\1\0\0\0", 4, "no fields");
    expect_invalid((const char[]){1, 0, 0, 1, FIELD_STRING, 1, 'a'}, 7, "in ROW frames");
    bytes_put_u16(&payload, 1);
    bytes_put_string(&payload, prefix, sizeof prefix);
    bytes_put(&payload, (const char[]){1, FIELD_FLOAT, 1, 'a'}, 4);
    expect_invalid((const char *)payload.data, payload.size, "have 8193 bytes");
}

Test(binary_rows, a_row_that_no_line_expresses_is_an_error_of_its_own)
{
    const struct {
        const char *series;
        struct binary_field field;
        uint64_t bits;
        const char *reason;
    } cases[] = {
        {"", fields[0], 0, "the series"},
        {"pump x=1", fields[0], 0, "the series"},
        {"a\npump", fields[0], 0, "the series"},
        {"pump\\", fields[0], 0, "the series"},
        {"pump", fields[0], float_to_bits(NAN), "NaN"},
        {"pump", fields[0], float_to_bits(-INFINITY), "infinities"},
        {"pump", fields[3], 2, "0 or 1"},
        {"pump", {{"", 0}, FIELD_INT}, 0, "the field name"},
        {"pump", {{"a\n", 2}, FIELD_INT}, 0, "the field name"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        bytes_clear(&payload);
        binary_rows_put_header(&payload, 1, (struct slice){0}, &cases[i].field, 1);
        put_row(cases[i].series, 1, 0, &cases[i].bits, 1);
        cr_assert_eq(binary_rows_get(payload.data, payload.size, &rows), ERR_OK);
        cr_assert_eq(binary_rows_line(&rows, 0, &line), ERR_INVALID, "case %zu", i);
        cr_assert_not_null(strstr(err_detail(), cases[i].reason), "%s", err_detail());
    }
}
