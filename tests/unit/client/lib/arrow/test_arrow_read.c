/*
 * Items into record batches, from a cursor that has the whole response. tests/python has the cases
 * that a real node produces.
 */
#include <criterion/criterion.h>
#include <errno.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/lib/arrow/cursor.h"
#include "storage/codec/column_string.h"

static struct millrace_cursor *cursor;
static struct ArrowArrayStream stream;
static struct ArrowArray batch;

static void set_up(void)
{
    cursor = calloc(1, sizeof *cursor);
    cursor->references = 1;
    cursor->flags = STATEMENT_LAST;
}

static void tear_down(void)
{
    millrace_cursor_close(cursor);
    if (stream.release != NULL)
        stream.release(&stream);
    if (batch.release != NULL)
        batch.release(&batch);
}

TestSuite(arrow_read, .init = set_up, .fini = tear_down);

static void put(unsigned kind, uint64_t bits, const char *name, const char *text)
{
    statement_put_item(
        &(struct statement_item){kind, 0, bits, slice_from_text(name), slice_from_text(text)},
        &cursor->items);
}

static void cell(unsigned kind, uint64_t bits)
{
    put(kind, bits, "", "");
}

/* The start of a result with the one column "v". */
static void begin(unsigned announced)
{
    cell(STATEMENT_SHAPE, 0);
    put(STATEMENT_TYPE, announced, "v", "");
    put(STATEMENT_SERIES, 0, "t", "");
    put(STATEMENT_COLUMN, 0, "v", "");
}

/* Open the next result, and check its columns, which are written as "name:format ". */
static void expect_schema(const char *expected)
{
    struct ArrowSchema schema;
    char text[200] = "";

    if (stream.release != NULL)
        stream.release(&stream);
    cr_assert_eq(millrace_cursor_stream(cursor, &stream), MILLRACE_OK, "%s", err_detail());
    cr_assert_eq(stream.get_schema(&stream, &schema), 0);
    for (int64_t i = 0; i < schema.n_children; i++)
        (void)snprintf(text + strlen(text), sizeof text - strlen(text), "%s:%s ",
                       schema.children[i]->name, schema.children[i]->format);
    schema.release(&schema);
    cr_assert_str_eq(text, expected);
}

static int next_batch(void)
{
    if (batch.release != NULL)
        batch.release(&batch);
    return stream.get_next(&stream, &batch);
}

Test(arrow_read, numbers_get_the_narrowest_type_that_holds_them)
{
    static const struct {
        unsigned kind;
        uint64_t bits, first;
        const char *schema;
    } cases[] = {{FIELD_INT, 1, UINT64_MAX, "v:L "},
                 {FIELD_INT, UINT64_MAX, 1, "v:l "},
                 {FIELD_INT, UINT64_MAX, UINT64_MAX, "v:g "},
                 {FIELD_FLOAT, 0, 1, "v:g "}};

    for (size_t i = 0; i < 4; i++) {
        begin(FIELD_UINT);
        cell(FIELD_UINT, cases[i].first);
        cell(cases[i].kind, cases[i].bits);
        cell(STATEMENT_RESULT, 0);
    }
    for (size_t i = 0; i < 4; i++)
        expect_schema(cases[i].schema); /* This skips the rows of the one before. */
    cr_assert_eq(next_batch(), 0);
    cr_assert(((const double *)batch.children[0]->buffers[1])[0] == 1.0);
    cr_assert_eq(millrace_cursor_stream(cursor, &(struct ArrowArrayStream){0}), MILLRACE_END);
}

enum { BLOCK_ROWS = 1001 };

static bool bit_of(const void *bits, int64_t row)
{
    return ((const uint8_t *)bits)[row / 8] >> row % 8 & 1;
}

/* Row n of a block has the integer n, null in every 7th row, n % 2 and one of the tags "", "a",
 * "ab". */
static void put_block(bool is_encoded)
{
    static uint64_t bits[3][BLOCK_ROWS];
    static uint8_t present[2][BLOCK_ROWS];

    for (uint32_t row = 0; row < BLOCK_ROWS; row++) {
        bits[0][row] = row;
        bits[1][row] = row % 2;
        bits[2][row] = column_string_make(0, row % 3);
        present[0][row] = row % 7 != 0;
        present[1][row] = 1;
    }
    (is_encoded ? statement_block_encode
                : statement_block_put)((const int64_t *)bits[0],
                                       (struct points[]){{FIELD_INT, bits[0], present[0], NULL},
                                                         {FIELD_BOOL, bits[1], present[1], NULL},
                                                         {FIELD_STRING, bits[2], present[1], "ab"}},
                                       (uint32_t[]){0, 0, 1, 2}, 4, 0, BLOCK_ROWS, &cursor->items);
}

static bool has_block_row(struct ArrowArray *const *columns, int64_t row, int64_t n)
{
    const int32_t *starts = columns[4]->dictionary->buffers[1];
    int32_t entry = ((const int32_t *)columns[4]->buffers[1])[row];

    return ((const int64_t *)columns[0]->buffers[1])[row] == n &&
           bit_of(columns[1]->buffers[0], row) == (n % 7 != 0) &&
           (n % 7 == 0 || (((const int64_t *)columns[1]->buffers[1])[row] == n &&
                           ((const double *)columns[2]->buffers[1])[row] == (double)n)) &&
           bit_of(columns[3]->buffers[1], row) == n % 2 &&
           bit_of(columns[4]->buffers[0], row) == (n % 3 != 0) &&
           (n % 3 == 0 || starts[entry + 1] - starts[entry] == n % 3);
}

Test(arrow_read, blocks_are_converted_and_divided_among_batches)
{
    static const char *const names[] = {"time", "i", "f", "b", "tag"};
    static const unsigned types[] = {STATEMENT_TIME, FIELD_INT, FIELD_FLOAT, FIELD_BOOL,
                                     STATEMENT_TAG_COLUMN};
    int64_t rows = 0;

    cell(STATEMENT_SHAPE, 0);
    for (int i = 0; i < 5; i++)
        put(STATEMENT_TYPE, types[i], names[i], "");
    put(STATEMENT_SERIES, 0, "t", "");
    for (int i = 0; i < 5; i++)
        put(STATEMENT_COLUMN, 0, names[i], "");
    for (int i = 0; i < 70; i++)
        put_block(i % 3 != 0);
    cell(STATEMENT_RESULT, 0);
    expect_schema("time:tsn:UTC i:l f:g b:b tag:i ");
    while (next_batch() == 0 && batch.release != NULL) {
        cr_assert(rows > 0 || batch.length == 65536);
        for (int64_t row = 0; row < batch.length; row++) {
            if (!has_block_row(batch.children, row, rows++ % BLOCK_ROWS))
                cr_assert_fail("row %d", (int)rows - 1);
        }
    }
    cr_assert_eq(rows, 70 * BLOCK_ROWS);
}

Test(arrow_read, a_short_result_allocates_only_its_rows)
{
    enum { COLUMNS = 8 };
    size_t bytes = 0;

    cell(STATEMENT_SHAPE, 0);
    for (int i = 0; i < COLUMNS; i++)
        put(STATEMENT_TYPE, FIELD_INT, "v", "");
    put(STATEMENT_SERIES, 0, "t", "");
    for (int i = 0; i < COLUMNS; i++)
        put(STATEMENT_COLUMN, 0, "v", "");
    for (uint64_t i = 0; i < 3 * COLUMNS; i++)
        cell(FIELD_INT, i);
    cell(STATEMENT_RESULT, 0);
    cr_assert_eq(millrace_cursor_stream(cursor, &stream), MILLRACE_OK);
    cr_assert_eq(next_batch(), 0);
    cr_assert_eq(batch.length, 3);
    for (int i = 0; i < COLUMNS; i++)
        bytes += malloc_usable_size((void *)(uintptr_t)batch.children[i]->buffers[1]);
    cr_assert_lt(bytes, COLUMNS * 100, "a mapping that was shrunk keeps a whole page");
    cr_assert(next_batch() == 0 && batch.release == NULL);
}

static void pass_the_survey(void)
{
    begin(FIELD_INT);
    for (uint64_t i = 0; i < 2 * 65536; i++)
        cell(FIELD_INT, i);
    expect_schema("v:l ");
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(next_batch(), 0);
        cr_assert_eq(batch.length, 65536);
    }
}

static void expect_failure(enum millrace_code code, const char *text)
{
    for (int again = 0; again < 2; again++) {
        cr_assert_eq(next_batch(), code == MILLRACE_CANCELED ? ECANCELED : EIO);
        cr_assert_not_null(strstr(stream.get_last_error(&stream), text), "%s", err_detail());
        cr_assert_eq(millrace_cursor_code(cursor), code);
    }
}

Test(arrow_read, a_late_value_that_does_not_fit_is_an_error)
{
    pass_the_survey();
    cell(FIELD_UINT, UINT64_MAX);
    cell(STATEMENT_RESULT, 0);
    expect_failure(MILLRACE_TYPE_CONFLICT, "does not fit");
}

Test(arrow_read, a_late_column_is_an_error)
{
    pass_the_survey();
    put(STATEMENT_SERIES, 0, "t", "");
    put(STATEMENT_COLUMN, 0, "w", "");
    expect_failure(MILLRACE_INVALID, "\"w\" first occurs");
}

Test(arrow_read, a_late_error_of_the_statement_is_not_an_end)
{
    pass_the_survey();
    put(STATEMENT_RESULT, ERR_LIMIT, "", "too much");
    expect_failure(MILLRACE_LIMIT, "too much");
}

Test(arrow_read, a_response_without_its_result_is_not_an_end)
{
    pass_the_survey();
    expect_failure(MILLRACE_INVALID, "ends inside a result");
}

Test(arrow_read, a_query_that_was_replaced_is_not_an_end)
{
    cursor->flags = 0;
    pass_the_survey();
    expect_failure(MILLRACE_CANCELED, "another query");
}

Test(arrow_read, a_stream_fails_once_the_cursor_has_moved_on)
{
    struct ArrowArrayStream second;

    for (int i = 0; i < 2; i++) {
        begin(FIELD_INT);
        cell(FIELD_INT, 1);
        cell(STATEMENT_RESULT, 0);
    }
    expect_schema("v:l ");
    cr_assert_eq(millrace_cursor_stream(cursor, &second), MILLRACE_OK);
    cr_assert_eq(next_batch(), ECANCELED);
    cr_assert_eq(second.get_next(&second, &batch), 0);
    cr_assert_eq(batch.length, 1);
    second.release(&second);
}

Test(arrow_read, unannounced_series_are_united_and_a_column_outlives_its_batch)
{
    struct ArrowArray tags;

    for (int i = 0; i < 2; i++) {
        put(STATEMENT_SERIES, 0, "t", "");
        put(STATEMENT_TAG, 0, "table", i == 0 ? "\xe4" : "\xc3\xa4"); /* Equal as UTF-8. */
        put(STATEMENT_COLUMN, 0, i == 0 ? "a" : "b", "");
        put(STATEMENT_COLUMN, 0, "time", "");
        put(i == 0 ? FIELD_STRING : FIELD_BOOL, 1, "", "x");
        cell(STATEMENT_TIME, 5);
        put(STATEMENT_WARNING, 0, "", "mind");
    }
    cell(STATEMENT_RESULT, 0);
    expect_schema("time:tsn:UTC table:i table_1:i a:u b:b ");
    cr_assert_eq(next_batch(), 0);
    cr_assert_eq(batch.length, 2);
    cr_assert_eq(batch.children[3]->null_count, 1);
    cr_assert_arr_eq(batch.children[3]->buffers[1], ((int32_t[]){0, 1, 1}), 12);
    cr_assert_str_eq(millrace_cursor_warnings(cursor), "mind\nmind");
    tags = *batch.children[2];
    batch.children[2]->release = NULL;
    cr_assert_eq(next_batch(), 0);
    cr_assert_null(batch.release);
    cr_assert_eq(tags.dictionary->length, 1);
    cr_assert_arr_eq(tags.dictionary->buffers[2], "\xc3\xa4", 2);
    tags.release(&tags);
}

Test(arrow_read, long_strings_end_a_batch_early)
{
    static char text[1 << 20];

    memset(text, 'x', sizeof text - 1);
    begin(FIELD_STRING);
    for (int i = 0; i < 10; i++)
        put(FIELD_STRING, 0, "", text);
    cell(STATEMENT_RESULT, 0);
    expect_schema("v:u ");
    cr_assert_eq(next_batch(), 0);
    cr_assert_eq(batch.length, 9);
}

Test(arrow_read, strings_and_numbers_do_not_share_a_column)
{
    begin(0);
    cell(FIELD_INT, 1);
    cell(FIELD_STRING, 0);
    cell(STATEMENT_RESULT, 0);
    cr_assert_eq(millrace_cursor_stream(cursor, &stream), MILLRACE_TYPE_CONFLICT);
}
