/*
 * The guards with a faked client: failures of the site, and the ownership of batches. tests/python
 * has each guard with real data frames.
 */
#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>

#include "client/lib/client.h"
#include "client/millrace_arrow.h"

enum { BATCHES = 3 };

static enum millrace_code tags_code = MILLRACE_NOT_FOUND;
static int64_t times[BATCHES] = {1, 2, 3}, numbers[BATCHES] = {7, 8, 9};
static int next_batch, failing_batch = -1, unreleased;
static char warning[2 * ERR_DETAIL_MAX];

/* ---- A client whose table has no tags ------------------------------------------------------ */

#pragma GCC diagnostic ignored "-Wunused-parameter"
/* NOLINTBEGIN(misc-unused-parameters) */

enum millrace_code millrace_query(struct millrace *m, const struct millrace_query *query,
                                  struct millrace_result **ret_result)
{
    return tags_code;
}

size_t millrace_result_rows(const struct millrace_result *result)
{
    return 0;
}

int millrace_result_get(const struct millrace_result *result, size_t row, size_t column,
                        struct millrace_value *ret_value)
{
    return 0;
}

void millrace_result_free(struct millrace_result *result)
{
}

const char *millrace_last_error(const struct millrace *m)
{
    return "the site's reason";
}

enum err client_take_head(struct millrace *m, struct slice *table, struct tag *tags, size_t count)
{
    return ERR_OK;
}

enum err names_series(struct names *names, struct slice table, const struct tag *tags,
                      size_t tag_count, uint32_t *ret_series)
{
    *ret_series = 5;
    return ERR_OK;
}

enum millrace_code millrace_write(struct millrace *m, uint32_t series, int64_t time_ns,
                                  const struct millrace_value *values, size_t count)
{
    return MILLRACE_OK;
}

enum err client_declare_nothing(struct millrace *m, struct table *table)
{
    return ERR_OK;
}

struct table *names_table_of(struct names *names, uint32_t number)
{
    return NULL;
}

enum err io_check_canceled(void)
{
    return ERR_OK;
}

enum millrace_code client_fail(struct millrace *m, enum err err)
{
    return (enum millrace_code)err;
}

/* ---- A stream of batches that have one row each -------------------------------------------- */

static void release_schema(struct ArrowSchema *schema)
{
    unreleased--;
}

static void release_batch(struct ArrowArray *batch)
{
    unreleased--;
}

static void release_stream(struct ArrowArrayStream *stream)
{
    cr_assert_fail("the stream stays the caller's");
}

static int get_schema(struct ArrowArrayStream *stream, struct ArrowSchema *schema)
{
    static struct ArrowSchema time = {.format = "l", .name = "time"},
                              id = {.format = "l", .name = "id"};
    static struct ArrowSchema *children[] = {&time, &id};

    *schema = (struct ArrowSchema){
        .format = "+s", .n_children = 2, .children = children, .release = release_schema};
    unreleased++;
    return 0;
}

static int get_next(struct ArrowArrayStream *stream, struct ArrowArray *batch)
{
    static const void *buffers[][2] = {{NULL, times}, {NULL, numbers}};
    static struct ArrowArray time = {.length = BATCHES, .n_buffers = 2, .buffers = buffers[0]};
    static struct ArrowArray id = {.length = BATCHES, .n_buffers = 2, .buffers = buffers[1]};
    static struct ArrowArray *children[] = {&time, &id};

    *batch = (struct ArrowArray){0};
    if (next_batch == failing_batch || next_batch == BATCHES)
        return next_batch == failing_batch ? EIO : 0;
    *batch = (struct ArrowArray){.length = 1,
                                 .offset = next_batch++,
                                 .n_buffers = 1,
                                 .n_children = 2,
                                 .buffers = buffers[0],
                                 .children = children,
                                 .release = release_batch};
    unreleased++;
    return 0;
}

static const char *get_last_error(struct ArrowArrayStream *stream)
{
    return NULL;
}

static int keep_warning(void *ctx, const char *text)
{
    (void)snprintf(warning, sizeof warning, "%s", text);
    return 0;
}

/* NOLINTEND(misc-unused-parameters) */

static void expect_import(bool in_memory, enum millrace_code code, uint64_t rows)
{
    struct ArrowArrayStream stream = {get_schema, get_next, get_last_error, release_stream, NULL};
    struct millrace_layout layout = {.size = sizeof layout, .table = "t"};
    struct millrace_import options = {
        .size = sizeof options, .warn = keep_warning, .in_memory = in_memory};
    struct millrace client = {0};
    uint64_t taken;

    next_batch = 0;
    cr_assert_eq(millrace_import_arrow(&client, &layout, &options, &stream, &taken), code);
    cr_assert_eq(taken, rows);
    cr_assert_eq(unreleased, 0);
}

/* ---- Tests --------------------------------------------------------------------------------- */

Test(arrow_import, a_repeat_stops_all_batches_in_memory_and_otherwise_its_own)
{
    times[2] = times[0];
    expect_import(true, MILLRACE_INVALID, 0);
    expect_import(false, MILLRACE_INVALID, 2);
    cr_assert_not_null(strstr(err_detail(), "such as \"id\""), "%s", err_detail());
    numbers[2] = numbers[0];
    expect_import(true, MILLRACE_OK, 3);
    cr_assert_str_eq(warning, "");
}

Test(arrow_import, a_client_that_may_not_read_the_tags_has_to_name_them)
{
    tags_code = MILLRACE_DENIED;
    expect_import(true, MILLRACE_DENIED, 0);
    cr_assert_not_null(strstr(err_detail(), "the site's reason; specify the tags"), "%s",
                       err_detail());
    tags_code = MILLRACE_TIMEOUT;
    expect_import(true, MILLRACE_TIMEOUT, 0);
}

Test(arrow_import, a_time_in_another_unit_stops_its_batch)
{
    times[1] = 1700000000;
    expect_import(false, MILLRACE_INVALID, 1);
    cr_assert_not_null(strstr(err_detail(), "the precision s for 2023"), "%s", err_detail());
}

Test(arrow_import, a_stream_that_fails_gets_its_batches_back)
{
    failing_batch = 2;
    expect_import(true, MILLRACE_IO, 0);
    expect_import(false, MILLRACE_IO, 2);
}
