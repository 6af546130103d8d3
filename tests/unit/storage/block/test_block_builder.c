/*
 * What the builder promises beside the bytes: series and their places, limits, and that an error
 * costs no row. test_block.c reads whole blocks back.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "storage/block/block_builder.h"
#include "storage/block/block_reader.h"
#include "storage/block/entry.h"
#include "storage/codec/column_string.h"
#include "tests/support/seed.h"
#include "tests/unit/storage/block/read_all.h"

enum { SERIES = 400 };

/* Even series are known; the higher the number, the lower the id. */
static uint32_t id_of(uint32_t series)
{
    return series % 2 == 0 ? 100000 - series * 7 : BLOCK_ID_NONE;
}

static size_t write_key(uint32_t series, char *key, size_t *ret_table_key_size)
{
    char host[16];
    struct tag tag = {{"host", 4}, {host, 0}};
    struct key_parts parts;
    size_t size;

    tag.value.size = (size_t)snprintf(host, sizeof host, "h%u", series);
    size =
        key_write((struct slice){"plant", 5}, (struct slice){"cpu", 3}, &tag, 1, key, KEY_SIZE_MAX);
    cr_assert_eq(key_parse(key, size, &parts), 0);
    *ret_table_key_size = parts.table_key_size;
    return size;
}

static uint32_t add_series(struct block_builder *builder, uint32_t series)
{
    char key[KEY_SIZE_MAX];
    size_t table_key_size;
    size_t size = write_key(series, key, &table_key_size);
    uint32_t handle;

    cr_assert_eq(block_builder_series(builder, key, size, table_key_size, key_hash(key, size),
                                      id_of(series), &handle),
                 ERR_OK, "%s", err_detail());
    return handle;
}

/* ---- Series ------------------------------------------------------------------------------ */

Test(block_builder, finish_says_which_series_are_fresh)
{
    struct block_builder *builder;
    uint32_t handles[SERIES], fresh[SERIES], count = 0;
    struct block_view view;
    struct buf *buf;

    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    for (uint32_t series = 0; series < SERIES; series++) {
        handles[series] = add_series(builder, series);
        cr_assert_eq(add_series(builder, series), handles[series]);
    }
    cr_assert_eq(block_builder_finish(builder, 0, &buf, fresh), ERR_OK);
    for (uint32_t series = 0; series < SERIES; series++)
        if (id_of(series) == BLOCK_ID_NONE)
            cr_assert_eq(fresh[count++], handles[series]);
    cr_assert_eq(block_view(buf->bytes, buf->size, true, &view), ERR_OK, "%s", err_detail());
    cr_assert_eq(view.header.rows, 0);
    cr_assert_eq(view.header.fresh, count);
    cr_assert_eq(view.header.known, SERIES - count);
    cr_assert_eq(read_all(buf->bytes, buf->size), ERR_OK);
    buf_unref(buf);
    block_builder_free(builder);
}

Test(block_builder, series_that_became_known_is_written_as_known)
{
    struct block_builder *builder;
    struct block_view view;
    struct buf *buf;
    char key[KEY_SIZE_MAX];
    size_t table_key_size, size = write_key(1, key, &table_key_size);
    uint32_t first, second;

    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    cr_assert_eq(block_builder_series(builder, key, size, table_key_size, 9, BLOCK_ID_NONE, &first),
                 ERR_OK);
    cr_assert_eq(block_builder_series(builder, key, size, table_key_size, 9, 77, &second), ERR_OK);
    cr_assert_eq(first, second);
    cr_assert_eq(block_builder_finish(builder, 0, &buf, NULL), ERR_OK);
    cr_assert_eq(block_view(buf->bytes, buf->size, true, &view), ERR_OK);
    cr_assert_eq(view.header.known, 1);
    cr_assert_eq(view.header.fresh, 0);
    cr_assert_eq(block_view_id(&view, 0), 77);
    buf_unref(buf);
    block_builder_free(builder);
}

/* A series that lost its id (a stale cache was cleared) gets a second place; readers merge. */
Test(block_builder, series_that_is_no_longer_known_gets_a_place_of_its_own)
{
    struct block_builder *builder;
    struct block_view view;
    struct buf *buf;
    char key[KEY_SIZE_MAX];
    size_t table_key_size, size = write_key(1, key, &table_key_size);
    uint32_t first, second, third;

    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    cr_assert_eq(block_builder_series(builder, key, size, table_key_size, 9, 77, &first), ERR_OK);
    cr_assert_eq(
        block_builder_series(builder, key, size, table_key_size, 9, BLOCK_ID_NONE, &second),
        ERR_OK);
    cr_assert_eq(block_builder_series(builder, key, size, table_key_size, 9, 77, &third), ERR_OK);
    cr_assert_neq(first, second);
    cr_assert_eq(block_builder_finish(builder, 0, &buf, NULL), ERR_OK);
    cr_assert_eq(block_view(buf->bytes, buf->size, true, &view), ERR_OK, "%s", err_detail());
    cr_assert_eq(view.header.known + view.header.fresh, 2);
    buf_unref(buf);
    block_builder_free(builder);
}

/* ---- What the builder refuses -------------------------------------------------------------- */

Test(block_builder, names_both_types_of_a_conflict_and_keeps_the_row)
{
    struct block_builder *builder;

    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    cr_assert_eq(block_builder_row(builder, add_series(builder, 1), 1), ERR_OK);
    cr_assert_eq(block_builder_value(builder, "a", 1, FIELD_FLOAT, 0), ERR_OK);
    cr_assert_eq(block_builder_value(builder, "a", 1, FIELD_INT, 0), ERR_TYPE_CONFLICT);
    cr_assert(strstr(err_detail(), "float") != NULL && strstr(err_detail(), "integer") != NULL);
    cr_assert_eq(block_builder_string(builder, "a", 1, "x", 1), ERR_TYPE_CONFLICT);
    cr_assert_eq(block_builder_rows(builder), 1);
    cr_assert_eq(block_builder_points(builder), 1);
    block_builder_free(builder);
}

/* A bad line must not decide the type for the good ones after it. */
Test(block_builder, forgets_the_types_of_a_row_that_is_undone)
{
    struct block_builder *builder;
    struct block_view view;
    struct buf *buf;

    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    cr_assert_eq(block_builder_row(builder, add_series(builder, 1), 1), ERR_OK);
    cr_assert_eq(block_builder_value(builder, "a", 1, FIELD_FLOAT, 0), ERR_OK);
    block_builder_undo_row(builder);
    cr_assert_eq(block_builder_points(builder), 0);
    cr_assert_eq(block_builder_row(builder, add_series(builder, 1), 2), ERR_OK);
    cr_assert_eq(block_builder_string(builder, "a", 1, "x", 1), ERR_OK, "%s", err_detail());
    cr_assert_eq(block_builder_finish(builder, 0, &buf, NULL), ERR_OK);
    cr_assert_eq(block_view(buf->bytes, buf->size, true, &view), ERR_OK);
    cr_assert_eq(view.header.time_min_ns, 2);
    cr_assert_eq(view.header.time_max_ns, 2);
    cr_assert_eq(view.header.rows, 1);
    cr_assert_eq(view.header.points, 1);
    buf_unref(buf);
    block_builder_free(builder);
}

Test(block_builder, keeps_the_later_of_a_name_given_twice)
{
    struct block_builder *builder;
    struct block_view view;
    struct block *block;
    struct buf *buf;
    uint8_t present;
    uint64_t value;
    const char *strings;

    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    cr_assert_eq(block_builder_row(builder, add_series(builder, 1), 1), ERR_OK);
    cr_assert_eq(block_builder_value(builder, "a", 1, FIELD_INT, 5), ERR_OK);
    cr_assert_eq(block_builder_string(builder, "s", 1, "first", 5), ERR_OK);
    cr_assert_eq(block_builder_value(builder, "a", 1, FIELD_INT, 6), ERR_OK);
    cr_assert_eq(block_builder_string(builder, "s", 1, "second", 6), ERR_OK);
    cr_assert_eq(block_builder_points(builder), 2);
    cr_assert_eq(block_builder_finish(builder, 0, &buf, NULL), ERR_OK);
    cr_assert_eq(block_view(buf->bytes, buf->size, true, &view), ERR_OK);
    cr_assert_eq(block_load(&view, &block), ERR_OK, "%s", err_detail());
    cr_assert_eq(block_read_field(block, 0, 0, &present, &value, &strings), ERR_OK);
    cr_assert_eq(value, 6);
    cr_assert_null(strings);
    cr_assert_eq(block_read_field(block, 0, 1, &present, &value, &strings), ERR_OK);
    cr_assert_eq(column_string_size(value), 6);
    cr_assert_eq(memcmp(strings + column_string_offset(value), "second", 6), 0);
    block_free(block);
    buf_unref(buf);
    block_builder_free(builder);
}

Test(block_builder, refuses_rows_fields_and_tables_past_the_limits, .timeout = 100)
{
    struct block_builder *builder;
    struct buf *buf;
    char name[NAME_SIZE_MAX + 1] = {0};
    uint32_t series;

    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    series = add_series(builder, 1);
    for (int i = 0; i < BLOCK_ROWS_MAX; i++)
        cr_assert_eq(block_builder_row(builder, series, i), ERR_OK);
    cr_assert_eq(block_builder_row(builder, series, 0), ERR_LIMIT);
    cr_assert_eq(block_builder_finish(builder, 0, &buf, NULL), ERR_OK);
    cr_assert_eq(read_all(buf->bytes, buf->size), ERR_OK, "%s", err_detail());
    buf_unref(buf);

    cr_assert_eq(block_builder_row(builder, add_series(builder, 1), 1), ERR_OK);
    for (int i = 0; i < FIELD_COUNT_MAX; i++)
        cr_assert_eq(block_builder_value(builder, name,
                                         (size_t)snprintf(name, sizeof name, "f%d", i), FIELD_INT,
                                         1),
                     ERR_OK);
    cr_assert_eq(block_builder_value(builder, "one more", 8, FIELD_INT, 1), ERR_LIMIT);
    cr_assert_eq(block_builder_value(builder, "f7", 2, FIELD_INT, 1), ERR_OK);
    cr_assert_eq(block_builder_value(builder, name, sizeof name, FIELD_INT, 1), ERR_LIMIT);
    cr_assert_eq(block_builder_value(builder, name, 0, FIELD_INT, 1), ERR_LIMIT);
    cr_assert_eq(block_builder_finish(builder, 0, &buf, NULL), ERR_OK);
    cr_assert_eq(read_all(buf->bytes, buf->size), ERR_OK, "%s", err_detail());
    buf_unref(buf);

    for (uint32_t i = 0; i <= BLOCK_TABLES_MAX; i++) {
        char key[64], table[16];
        size_t size =
            key_write_table((struct slice){"db", 2},
                            (struct slice){table, (size_t)snprintf(table, sizeof table, "t%u", i)},
                            key, sizeof key);
        enum err err =
            block_builder_series(builder, key, size, size, key_hash(key, size), i, &series);

        cr_assert_eq(err, i < BLOCK_TABLES_MAX ? ERR_OK : ERR_LIMIT);
        if (err == ERR_OK)
            cr_assert_eq(block_builder_row(builder, series, i), ERR_OK);
    }
    cr_assert_eq(block_builder_finish(builder, 0, &buf, NULL), ERR_OK);
    cr_assert_eq(read_all(buf->bytes, buf->size), ERR_OK, "%s", err_detail());
    buf_unref(buf);
    block_builder_free(builder);
}

/* Whatever the rows hold, a block that was accepted can be finished and fits an entry. */
Test(block_builder, finish_fits_an_entry_however_large_the_rows, .timeout = 100)
{
    enum { BIG = 1 << 20 };
    struct block_builder *builder;
    struct buf *buf;
    char *noise = malloc(BIG);
    uint64_t state = seed_of_run("block_builder");
    enum err err = ERR_OK;
    uint32_t series;

    cr_assert_not_null(noise);
    for (size_t i = 0; i < BIG; i++)
        noise[i] = (char)seed_next(&state);
    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    series = add_series(builder, 1);
    for (int64_t row = 0; err == ERR_OK; row++) {
        err = block_builder_row(builder, series, row);
        for (int field = 0; err == ERR_OK && field < 7; field++) {
            char name[8];

            err = block_builder_string(builder, name,
                                       (size_t)snprintf(name, sizeof name, "s%d", field), noise,
                                       BIG - (size_t)row);
        }
    }
    cr_assert_eq(err, ERR_LIMIT, "%s", err_name(err));
    cr_assert_eq(block_builder_finish(builder, sizeof(struct entry_header), &buf, NULL), ERR_OK,
                 "%s", err_detail());
    cr_assert_leq(buf->size, ENTRY_SIZE_MAX);
    buf_unref(buf);

    cr_assert_eq(block_builder_row(builder, add_series(builder, 1), 0), ERR_OK);
    for (int field = 0; err != ERR_TOO_LARGE; field++) {
        char name[8];

        cr_assert_lt(field, 20);
        err = block_builder_string(builder, name, (size_t)snprintf(name, sizeof name, "s%d", field),
                                   noise, BIG);
    }
    block_builder_undo_row(builder);
    cr_assert_eq(block_builder_rows(builder), 0);
    block_builder_free(builder);
    free(noise);
}

/* A sanitizer keeps memory of its own and cannot live with a limit. qemu-user ignores it. */
#if !defined(__SANITIZE_ADDRESS__) && !defined(__clang__) && !defined(EMULATED)

/* Let the process have `more` bytes more than it has now. */
static void limit_memory(size_t more)
{
    struct rlimit limit;
    unsigned long pages = 0;
    FILE *file = fopen("/proc/self/statm", "r");

    cr_assert_not_null(file);
    cr_assert_eq(fscanf(file, "%lu", &pages), 1);
    (void)fclose(file);
    cr_assert_eq(getrlimit(RLIMIT_AS, &limit), 0);
    limit.rlim_cur = more == SIZE_MAX ? limit.rlim_max : pages * 4096 + more;
    cr_assert_eq(setrlimit(RLIMIT_AS, &limit), 0);
}

Test(block_builder, keeps_its_rows_when_there_is_no_memory)
{
    struct block_builder *builder;
    struct buf *buf;
    struct block_view view;
    char noise[4096];
    uint64_t state = 1;
    enum err err = ERR_OK;
    uint32_t series, rows = 0;

    for (size_t i = 0; i < sizeof noise; i++)
        noise[i] = (char)seed_next(&state);
    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    series = add_series(builder, 1);
    limit_memory(4 << 20);
    while (err == ERR_OK) {
        err = block_builder_row(builder, series, rows);
        if (err == ERR_OK) {
            rows++;
            err = block_builder_string(builder, "noise", 5, noise, sizeof noise);
        }
    }
    cr_assert_eq(err, ERR_NO_MEMORY, "%s after %u rows", err_name(err), rows);
    cr_assert_eq(block_builder_rows(builder), rows);
    limit_memory(0);
    cr_assert_eq(block_builder_finish(builder, 0, &buf, NULL), ERR_NO_MEMORY);
    cr_assert_eq(block_builder_rows(builder), rows);
    limit_memory(SIZE_MAX);
    cr_assert_eq(block_builder_finish(builder, 0, &buf, NULL), ERR_OK, "%s", err_detail());
    cr_assert_eq(block_view(buf->bytes, buf->size, true, &view), ERR_OK);
    cr_assert_eq(view.header.rows, rows);
    cr_assert_eq(read_all(buf->bytes, buf->size), ERR_OK, "%s", err_detail());
    buf_unref(buf);
    block_builder_free(builder);
}

#endif

/* ---- Similar rows ---------------------------------------------------------------------------- */

/* Add a row, by the shortcut if `similar` allows it. Returns whether the shortcut was taken. */
static bool add_numbers(struct block_builder *builder, bool similar, uint32_t series, bool is_new,
                        uint32_t id, const struct block_number *numbers, uint32_t count)
{
    int64_t time_ns = (int64_t)numbers[0].bits;
    char key[KEY_SIZE_MAX];
    size_t table_key_size, size;

    if (similar && block_builder_begin_run(builder, series, id, numbers, count).rows > 0) {
        block_builder_run_row(builder, series, id, time_ns, numbers, count);
        return true;
    }
    size = write_key(series, key, &table_key_size);
    if (is_new)
        cr_assert_eq(block_builder_add_series(builder, key, size, table_key_size, id, &series),
                     ERR_OK);
    cr_assert_eq(block_builder_row(builder, series, time_ns), ERR_OK);
    cr_assert_eq(block_builder_numbers(builder, numbers, count), ERR_OK);
    return false;
}

static void finish_alike(struct block_builder *builders[2])
{
    struct buf *blocks[2];

    for (int b = 0; b < 2; b++)
        cr_assert_eq(block_builder_finish(builders[b], 0, &blocks[b], NULL), ERR_OK);
    cr_assert_eq(blocks[0]->size, blocks[1]->size);
    cr_assert_arr_eq(blocks[0]->bytes, blocks[1]->bytes, blocks[0]->size);
    buf_unref(blocks[0]);
    buf_unref(blocks[1]);
}

Test(block_builder, similar_rows_give_the_same_block)
{
    struct block_number numbers[] = {
        {{"c", 1}, FIELD_INT, 0}, {{"a", 1}, FIELD_UINT, 0}, {{"b", 1}, FIELD_INT, 0}};
    uint64_t state = seed_of_run("similar rows");
    struct block_builder *builders[2];
    uint32_t all = 0, shortcuts = 0;

    cr_assert_eq(block_builder_new(&builders[0]), ERR_OK);
    cr_assert_eq(block_builder_new(&builders[1]), ERR_OK);
    for (uint32_t turn = 0; turn < 24; turn++) {
        uint32_t rows = (uint32_t)seed_below(&state, turn % 4 == 0 ? 50 : 2000), series_count = 0;

        for (uint32_t row = 0; row < rows; row++, all++) {
            bool is_new = row == 0 || seed_below(&state, 3) > 0;
            uint32_t series = is_new ? series_count++ : (uint32_t)seed_below(&state, series_count);
            uint32_t id = row % 50 == 7 ? BLOCK_ID_NONE : (uint32_t)seed_below(&state, 1000000);
            uint32_t count = 1 + (seed_below(&state, 100) == 0 ? 0 : turn % 3);

            for (int f = 0; f < 3; f++)
                numbers[f].bits = seed_below(&state, 1000);
            (void)add_numbers(builders[0], false, series, is_new, id, numbers, count);
            shortcuts += add_numbers(builders[1], true, series, is_new, id, numbers, count);
        }
        finish_alike(builders);
    }
    cr_assert_gt(shortcuts, all / 2);
    block_builder_free(builders[0]);
    block_builder_free(builders[1]);
}

Test(block_builder, similar_rows_end_with_the_block)
{
    struct block_number number = {{"a", 1}, FIELD_INT, 0};
    struct block_builder *builder;

    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    for (uint32_t row = 0; row < BLOCK_ROWS_MAX; row++)
        (void)add_numbers(builder, true, 0, row == 0, 5, &number, 1);
    cr_assert_eq(block_builder_begin_run(builder, 0, 5, &number, 1).rows, 0);
    cr_assert_eq(block_builder_rows(builder), BLOCK_ROWS_MAX);
    block_builder_free(builder);
}

/* The memory that a block of so many rows takes. It ends as in a node, with a second reset. */
static size_t bytes_of_block(struct block_builder *builder, uint32_t rows)
{
    struct block_number number = {{"a", 1}, FIELD_INT, 0};
    struct buf *block;
    size_t bytes;

    for (uint32_t row = 0; row < rows; row++)
        (void)add_numbers(builder, true, 0, row == 0, 5, &number, 1);
    bytes = block_builder_bytes(builder);
    cr_assert_eq(block_builder_finish(builder, 0, &block, NULL), ERR_OK);
    buf_unref(block);
    block_builder_reset(builder);
    return bytes;
}

/* Columns that grow by doubling take twice the memory of those that start at their size. */
Test(block_builder, columns_start_at_the_size_of_recent_blocks)
{
    struct block_builder *builder;
    size_t doubled, sized;

    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    doubled = bytes_of_block(builder, 2400);
    sized = bytes_of_block(builder, 2400);
    cr_assert_lt(sized, doubled * 2 / 3);
    (void)bytes_of_block(builder, 2000);
    cr_assert_eq(bytes_of_block(builder, 2400), sized, "after a slightly smaller block");
    (void)bytes_of_block(builder, 100);
    cr_assert_lt(bytes_of_block(builder, 100), sized / 8, "after a much smaller block");
    (void)bytes_of_block(builder, 2049);
    cr_assert_lt(bytes_of_block(builder, 2048), sized * 2 / 3, "after a cut at the first new row");
    block_builder_free(builder);
}

/* ---- Directory ------------------------------------------------------------------------------- */

static void expect_ids(const struct block_view *view, uint32_t first, uint32_t end)
{
    uint32_t *ids = malloc((end - first + 1) * sizeof *ids), wrong = 0;

    block_view_ids(view, first, end, ids);
    for (uint32_t place = first; place < end; place++)
        wrong += ids[place - first] != block_view_id(view, place);
    cr_assert_eq(wrong, 0, "width %u, places %u to %u", view->id_width, first, end);
    free(ids);
}

/* The blocks have no body, and some end with their ids: nothing may be read behind them. */
Test(block_builder, ids_of_any_width_read_the_same_together_and_alone)
{
    uint64_t state = seed_of_run("ids");
    struct block_builder *builder;

    cr_assert_eq(block_builder_new(&builder), ERR_OK);
    for (unsigned turn = 0; turn < 33 * 4; turn++) {
        uint32_t count = turn % 2 == 0 ? 64 : 1 + (uint32_t)seed_below(&state, 200), handle;
        char key[KEY_SIZE_MAX];
        size_t table_key_size, size = write_key(0, key, &table_key_size);
        struct block_view view;
        struct buf *block;

        for (uint32_t i = 0; i < count; i++) {
            uint32_t id = (uint32_t)seed_below(&state, (UINT64_C(1) << turn / 4) - 1);

            cr_assert_eq(block_builder_add_series(builder, key, size, table_key_size,
                                                  turn % 4 == 3 && i % 9 == 0 ? BLOCK_ID_NONE : id,
                                                  &handle),
                         ERR_OK);
        }
        cr_assert_eq(block_builder_finish(builder, 0, &block, NULL), ERR_OK);
        cr_assert_eq(block_view(block->bytes, block->size, true, &view), ERR_OK);
        count = view.header.known + view.header.fresh; /* A repeated id is listed once. */
        expect_ids(&view, 0, count);
        expect_ids(&view, (uint32_t)seed_below(&state, count / 2), count - count / 5);
        buf_unref(block);
    }
    block_builder_free(builder);
}

/* ---- Order of rows ------------------------------------------------------------------------- */

struct ordered_row {
    uint32_t id, number;
    int64_t time_ns;
};

static int compare_rows(const void *left, const void *right)
{
    const struct ordered_row *a = left, *b = right;

    if (a->id != b->id)
        return a->id < b->id ? -1 : 1;
    if (a->time_ns != b->time_ns)
        return a->time_ns < b->time_ns ? -1 : 1;
    return a->number < b->number ? -1 : 1;
}

/* Each row adds its series again. One series of seven is in a second table. */
static struct buf *build_rows(const struct ordered_row *rows, uint32_t count)
{
    struct block_builder *builder;
    struct buf *block = NULL;
    enum err err = block_builder_new(&builder);

    for (uint32_t i = 0, series = 0; i < count && err == ERR_OK; i++) {
        err = block_builder_add_series(builder, rows[i].id % 7 == 0 ? "\1d\1a" : "\1d\1b", 4, 4,
                                       rows[i].id, &series);
        if (err == ERR_OK)
            err = block_builder_row(builder, series, rows[i].time_ns);
        if (err == ERR_OK)
            err = block_builder_value(builder, "n", 1, FIELD_INT, rows[i].number);
    }
    cr_assert_eq(err, ERR_OK);
    cr_assert_eq(block_builder_finish(builder, 0, &block, NULL), ERR_OK);
    block_builder_free(builder);
    return block;
}

/* The ids are dense or sparse, up to the highest one, and the runs are short or long. */
Test(block_builder, rows_in_any_order_give_the_same_bytes_as_sorted_rows)
{
    static struct ordered_row rows[3000];
    uint64_t state = seed_of_run("order of rows");

    for (unsigned round = 0; round < 68; round++) {
        uint32_t count = 1 + (uint32_t)seed_below(&state, 3000), span = 1u << round / 4, known = 0;
        uint32_t low = round % 2 == 0 ? 0 : BLOCK_ID_NONE - span, wrong = 0;
        struct buf *got, *expected;
        struct block_view view;

        for (uint32_t i = 0; i < count; i++)
            rows[i] =
                (struct ordered_row){low + (uint32_t)seed_below(&state, span), i,
                                     (int64_t)seed_below(&state, 20) - 10 + round % 4 / 2 * i};
        got = build_rows(rows, count);
        qsort(rows, count, sizeof *rows, compare_rows);
        expected = build_rows(rows, count);
        cr_assert_eq(got->size, expected->size);
        cr_assert_eq(memcmp(got->bytes, expected->bytes, got->size), 0);
        cr_assert_eq(block_view(got->bytes, got->size, true, &view), ERR_OK);
        for (uint32_t i = 0; i < count; i++)
            if (i == 0 || rows[i].id != rows[i - 1].id)
                wrong += known == view.header.known || block_view_id(&view, known++) != rows[i].id;
        cr_assert_eq(wrong, 0);
        cr_assert_eq(view.header.known, known);
        buf_unref(got);
        buf_unref(expected);
    }
}

/* ---- Rows of another builder --------------------------------------------------------------- */

/* A row of one of three tables, with some of its fields. Series and timestamps repeat. */
static void add_random_row(struct block_builder *builder, bool searches, uint64_t chance)
{
    uint32_t id = (uint32_t)seed_below(&chance, 30), series = 0;
    char key[] = {1, 'd', 1, (char)('a' + id % 3)};
    uint64_t fields = 1 + seed_below(&chance, 7);
    enum err err = searches ? block_builder_series(builder, key, 4, 4, id, id, &series)
                            : block_builder_add_series(builder, key, 4, 4, id, &series);

    if (err == ERR_OK)
        err = block_builder_row(builder, series, (int64_t)seed_below(&chance, 5));
    if (err == ERR_OK && (fields & 1))
        err = block_builder_value(builder, "i", 1, FIELD_INT, seed_next(&chance));
    if (err == ERR_OK && (fields & 2))
        err = block_builder_string(builder, "s", 1, &"abcdef"[id % 3], seed_below(&chance, 4));
    if (err == ERR_OK && (fields & 4))
        err = block_builder_value(builder, "b", 1, FIELD_BOOL, seed_below(&chance, 2));
    cr_assert_eq(err, ERR_OK);
    if (seed_below(&chance, 10) == 0)
        block_builder_undo_row(builder);
}

Test(block_builder, appended_rows_give_the_same_bytes_as_rows_that_were_added_directly)
{
    uint64_t chance = seed_of_run("block_builder_append");
    struct block_builder *direct, *gathered, *part;

    cr_assert_eq(block_builder_new(&direct), ERR_OK);
    cr_assert_eq(block_builder_new(&gathered), ERR_OK);
    cr_assert_eq(block_builder_new(&part), ERR_OK);
    for (unsigned round = 0; round < 40; round++) {
        struct buf *expected, *got;

        for (uint64_t parts = 1 + seed_below(&chance, 6); parts > 0; parts--) {
            struct block_builder *target = seed_below(&chance, 3) == 0 ? gathered : part;

            for (uint64_t rows = seed_below(&chance, 3 * round); rows > 0; rows--) {
                uint64_t row = seed_next(&chance);

                add_random_row(direct, true, row);
                add_random_row(target, false, row);
            }
            cr_assert_eq(block_builder_append(gathered, part), ERR_OK);
            block_builder_reset(part);
        }
        cr_assert_eq(block_builder_finish(direct, 0, &expected, NULL), ERR_OK);
        cr_assert_eq(block_builder_finish(gathered, 0, &got, NULL), ERR_OK);
        cr_assert_eq(got->size, expected->size);
        cr_assert_eq(memcmp(got->bytes, expected->bytes, got->size), 0);
        buf_unref(expected);
        buf_unref(got);
    }
    block_builder_free(direct);
    block_builder_free(gathered);
    block_builder_free(part);
}

Test(block_builder, nothing_is_appended_if_a_type_differs_or_the_block_is_full)
{
    static const enum field_type types[] = {FIELD_INT, FIELD_INT, FIELD_FLOAT};
    struct block_builder *builders[3];
    uint32_t series;

    for (unsigned i = 0; i < 3; i++) {
        cr_assert_eq(block_builder_new(&builders[i]), ERR_OK);
        cr_assert_eq(block_builder_add_series(builders[i], "\1d\1t", 4, 4, i, &series), ERR_OK);
        cr_assert_eq(block_builder_row(builders[i], series, 0), ERR_OK);
        cr_assert_eq(block_builder_value(builders[i], "v", 1, types[i], 0), ERR_OK);
    }
    cr_assert_eq(block_builder_append(builders[0], builders[2]), ERR_LIMIT);
    cr_assert_eq(block_builder_rows(builders[0]), 1);
    while (block_builder_append(builders[0], builders[1]) == ERR_OK)
        continue;
    cr_assert_eq(block_builder_rows(builders[0]), BLOCK_ROWS_MAX);
    cr_assert_eq(block_builder_points(builders[0]), BLOCK_ROWS_MAX);
    for (unsigned i = 0; i < 3; i++)
        block_builder_free(builders[i]);
}

Test(block_builder, similar_rows_of_alternating_tables_give_the_same_block)
{
    struct block_number number = {{"a", 1}, FIELD_INT, 0};
    uint64_t state = seed_of_run("alternating tables");
    struct block_builder *builders[2];
    uint32_t shortcuts = 0, series;

    for (int b = 0; b < 2; b++) {
        cr_assert_eq(block_builder_new(&builders[b]), ERR_OK);
        for (uint32_t id = 0; id < 20; id++) {
            char key[] = {1, 'd', 1, (char)('a' + id % 5)};

            cr_assert_eq(block_builder_add_series(builders[b], key, 4, 4, id, &series), ERR_OK);
        }
    }
    for (uint32_t row = 0; row < 1000; row++) {
        series = (uint32_t)seed_below(&state, 20);
        number.bits = seed_below(&state, 1000);
        for (int b = 0; b < 2; b++) {
            shortcuts += add_numbers(builders[b], b == 1, series, false, series, &number, 1);
            if (row % 7 == 0)
                block_builder_undo_row(builders[b]);
        }
    }
    cr_assert_gt(shortcuts, 900);
    finish_alike(builders);
    block_builder_free(builders[0]);
    block_builder_free(builders[1]);
}
