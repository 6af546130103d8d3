/*
 * Record batches into calls of millrace_write(), which is faked. tests/python has the types and
 * the bad layouts that data frames produce.
 */
#include <criterion/criterion.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "client/lib/client.h"
#include "client/millrace_arrow.h"

enum { ROWS = 6, BATCHES_MAX = 2 };

/* ---- The client ---------------------------------------------------------------------------- */

static char series[2 * ROWS][32]; /* The tags of each lookup. */
static uint32_t lookups;
static char written[400]; /* "TAGS@TIME " for each row. */
static bool canceled;

enum err client_take_head(struct millrace *m, struct slice *table, struct tag *tags, size_t count)
{
    (void)m, (void)table, (void)tags, (void)count;
    return ERR_OK;
}

enum err names_series(struct names *names, struct slice table, const struct tag *tags,
                      size_t tag_count, uint32_t *ret_series)
{
    (void)names, (void)table;
    for (size_t i = 0; i < tag_count; i++)
        (void)snprintf(series[lookups] + strlen(series[lookups]), 8, "%s=%.*s", tags[i].name.data,
                       (int)tags[i].value.size, tags[i].value.data);
    *ret_series = lookups++;
    return ERR_OK;
}

enum millrace_code millrace_write(struct millrace *m, uint32_t number, int64_t time_ns,
                                  const struct millrace_value *values, size_t count)
{
    (void)m;
    cr_assert_eq(count, 1);
    cr_assert_str_eq(values->name, "v");
    (void)snprintf(written + strlen(written), 60, "%.31s@%" PRId64 " ", series[number], time_ns);
    return MILLRACE_OK;
}

enum err io_check_canceled(void)
{
    return canceled ? err_set(ERR_CANCELED, IO_CANCELED) : ERR_OK;
}

enum millrace_code client_fail(struct millrace *m, enum err err)
{
    (void)m;
    return (enum millrace_code)err;
}

/* ---- The stream: a time, the dictionaries a and b, and the field v ------------------------- */

static struct ArrowSchema letter = {.format = "u"};
static struct ArrowSchema types[] = {{.format = "l", .name = "time"},
                                     {.format = "c", .name = "a", .dictionary = &letter},
                                     {.format = "c", .name = "b", .dictionary = &letter},
                                     {.format = "l", .name = "v"}};
static struct ArrowSchema *type_pointers[] = {&types[0], &types[1], &types[2], &types[3]};

static int64_t times[ROWS] = {0, 1, 2, 3, 4, 5};
static const void *entries[] = {NULL, (const int32_t[]){0, 1, 2}, "xy"};
static const void *buffers[][2] = {{NULL, times},
                                   {"\x37", (const int8_t[]){0, 1, 0, 0, 0, 1}},
                                   {"\x1f", (const int8_t[]){1, 0, 1, 0, 0, 0}},
                                   {NULL, times}};
static const void *batch_buffers[1];
static struct ArrowArray dictionary = {.length = 2, .n_buffers = 3, .buffers = entries};
static struct ArrowArray columns[4], *column_pointers[4];

static const char *letters[BATCHES_MAX + 1] = {"xy"}; /* The dictionary of each batch. */
static int batches, unreleased, error_at_end;

static void release_schema(struct ArrowSchema *schema)
{
    schema->release = NULL;
    unreleased--;
}

static void release_batch(struct ArrowArray *batch)
{
    batch->release = NULL;
    unreleased--;
}

static int get_schema(struct ArrowArrayStream *stream, struct ArrowSchema *schema)
{
    (void)stream;
    *schema = (struct ArrowSchema){
        .format = "+s", .n_children = 4, .children = type_pointers, .release = release_schema};
    unreleased++;
    return 0;
}

static int get_next(struct ArrowArrayStream *stream, struct ArrowArray *batch)
{
    (void)stream;
    batch->release = NULL;
    if (letters[batches] == NULL)
        return error_at_end;
    entries[2] = letters[batches++];
    for (int i = 0; i < 4; i++) {
        columns[i] = (struct ArrowArray){.length = ROWS,
                                         .null_count = -1,
                                         .n_buffers = 2,
                                         .buffers = buffers[i],
                                         .dictionary = types[i].dictionary ? &dictionary : NULL};
        column_pointers[i] = &columns[i];
    }
    *batch = (struct ArrowArray){.length = ROWS,
                                 .null_count = -1,
                                 .n_buffers = 1,
                                 .n_children = 4,
                                 .buffers = batch_buffers,
                                 .children = column_pointers,
                                 .release = release_batch};
    unreleased++;
    return 0;
}

static const char *get_last_error(struct ArrowArrayStream *stream)
{
    (void)stream;
    return NULL;
}

static void release_stream(struct ArrowArrayStream *stream)
{
    (void)stream;
    cr_assert(false, "the stream stays the caller's");
}

static void expect_write(enum millrace_code code, uint64_t rows, const char *error)
{
    struct ArrowArrayStream stream = {get_schema, get_next, get_last_error, release_stream, NULL};
    struct millrace_layout layout = {.size = sizeof layout, .table = "t"};
    uint64_t taken;

    cr_assert_eq(millrace_write_arrow(&(struct millrace){0}, &layout, &stream, &taken), code, "%s",
                 err_detail());
    cr_assert_eq(taken, rows);
    cr_assert_eq(unreleased, 0);
    cr_assert(error == NULL || strstr(err_detail(), error) != NULL, "%s", err_detail());
}

/* ---- Tests --------------------------------------------------------------------------------- */

Test(arrow_write, looks_a_series_up_once_in_a_batch_and_again_with_the_next_dictionary)
{
    letters[1] = "pq";
    expect_write(MILLRACE_OK, 12, NULL);
    cr_assert_str_eq(written, "a=xb=y@0 a=yb=x@1 a=xb=y@2 b=x@3 a=xb=x@4 a=y@5 "
                              "a=pb=q@0 a=qb=p@1 a=pb=q@2 b=p@3 a=pb=p@4 a=q@5 ");
    cr_assert_eq(lookups, 10);
}

Test(arrow_write, skips_null_rows_and_rows_without_a_value_even_if_they_have_no_time)
{
    batch_buffers[0] = "\x3e";
    buffers[0][0] = buffers[3][0] = "\x23";
    expect_write(MILLRACE_OK, 2, NULL);
    cr_assert_str_eq(written, "a=yb=x@1 a=y@5 ");
}

Test(arrow_write, a_time_that_overflows_is_an_error_after_the_rows_before_it)
{
    types[0].format = "tss:";
    times[2] = INT64_MAX / 1000000000 + 1;
    expect_write(MILLRACE_INVALID, 2, "outside the years");
    cr_assert_str_eq(written, "a=xb=y@0 a=yb=x@1000000000 ");
}

Test(arrow_write, rows_are_numbered_across_batches)
{
    letters[1] = "p\0";
    expect_write(MILLRACE_INVALID, 6, "row 6: column \"b\" has a NUL byte");
}

Test(arrow_write, a_stream_that_fails_without_a_text_is_not_an_end)
{
    error_at_end = ENOSPC;
    expect_write(MILLRACE_IO, 6, strerror(ENOSPC));
}

Test(arrow_write, can_be_canceled)
{
    canceled = true;
    expect_write(MILLRACE_CANCELED, 0, NULL);
}
