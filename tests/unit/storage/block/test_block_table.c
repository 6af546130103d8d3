#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "storage/block/block_builder.h"
#include "storage/block/block_table.h"
#include "tests/support/entries.h"

enum { ROWS = 200 };

/* A block whose long strings make LZ4 worthwhile if it has many rows. */
static struct buf *block_of(const char *table, const char *last_table, uint32_t rows,
                            struct block_view *ret_view)
{
    static char texts[ROWS][64];
    struct entries_value values[ROWS];
    struct buf *entry;

    for (uint32_t i = 0; i < rows; i++) {
        (void)snprintf(texts[i], sizeof texts[i], "the valve reported its position in step %u", i);
        values[i] = (struct entries_value){
            i + 1 < rows ? table : last_table, "a", i, "note", FIELD_STRING, 0, texts[i], 0};
    }
    entry = entries_block(&(struct entries_from){0}, values, rows);
    cr_assert_eq(block_view(entry->bytes + sizeof(struct entry_header),
                            entry->size - sizeof(struct entry_header), true, ret_view),
                 ERR_OK);
    return entry;
}

Test(block_table, finds_the_key_in_plain_and_compressed_bodies)
{
    char series[256], buffer[BLOCK_TABLE_BUFFER_SIZE];
    size_t size = key_table_size(series, entries_key("cpu", "a", series));

    for (uint32_t rows = 1; rows <= ROWS; rows += ROWS - 1) {
        struct block_view view;
        struct buf *entry = block_of("cpu", "cpu", rows, &view);
        struct slice key;

        cr_assert_eq(view.header.body_size<view.header.body_raw_size, rows> 1);
        cr_assert(block_table_key(&view, buffer, &key));
        cr_assert(slice_equal(key, (struct slice){series, size}));
        buf_unref(entry);
    }
}

Test(block_table, finds_no_key_in_a_block_of_two_tables)
{
    char buffer[BLOCK_TABLE_BUFFER_SIZE];
    struct block_view view;
    struct buf *entry = block_of("cpu", "disk", 2, &view);
    struct slice key;

    cr_assert_not(block_table_key(&view, buffer, &key));
    buf_unref(entry);
}

Test(block_table, finds_no_key_in_a_corrupt_body)
{
    for (uint32_t rows = 1; rows <= ROWS; rows += ROWS - 1) {
        char buffer[BLOCK_TABLE_BUFFER_SIZE];
        struct block_view view;
        struct buf *entry = block_of("cpu", "cpu", rows, &view);
        struct slice key;

        memset(entry->bytes + (view.body - entry->bytes), 0xff, view.header.body_size);
        cr_assert_not(block_table_key(&view, buffer, &key));
        buf_unref(entry);
    }
}

Test(block_table, knows_whether_every_series_has_rows)
{
    for (uint32_t with_rows = 1; with_rows <= 2; with_rows++) {
        char buffer[BLOCK_TABLE_BUFFER_SIZE], series[256];
        struct block_builder *builder;
        struct block_view view;
        struct buf *block;
        struct slice key;

        cr_assert_eq(block_builder_new(&builder), ERR_OK);
        for (uint32_t id = 0; id < 2; id++) {
            size_t size = entries_key(id < with_rows ? "cpu" : "other/cpu", id ? "b" : "a", series);
            uint32_t handle;

            cr_assert_eq(block_builder_series(builder, series, size, key_table_size(series, size),
                                              key_hash(series, size), BLOCK_ID_NONE, &handle),
                         ERR_OK);
            if (id >= with_rows)
                continue;
            cr_assert_eq(block_builder_row(builder, handle, 1), ERR_OK);
            cr_assert_eq(block_builder_value(builder, "x", 1, FIELD_INT, 1), ERR_OK);
        }
        cr_assert_eq(block_builder_finish(builder, 0, &block, NULL), ERR_OK);
        cr_assert_eq(block_view(block->bytes, block->size, true, &view), ERR_OK);
        cr_assert(block_table_key(&view, buffer, &key));
        cr_assert_eq(block_table_key_of_all(&view, buffer, &key), with_rows == 2);
        buf_unref(block);
        block_builder_free(builder);
    }
}
