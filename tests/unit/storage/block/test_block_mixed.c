/*
 * Mixed sections: their bytes, their keys, and the readers that find one series or table in them.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/block/block_mixed.h"
#include "storage/block/block_newest.h"
#include "storage/block/block_trim.h"
#include "tests/support/entries.h"

enum { HEADER = sizeof(struct entry_header) };

/* Series 1 is in two mixed sections. */
static const struct entries_value sample[] = {
    {"m0", "a", 10, "v", FIELD_INT, 1, NULL, 1},
    {"m1", "a", 10, "v", FIELD_INT, 2, NULL, 2},
    {"m0", "a", 20, "v", FIELD_INT, 3, NULL, 1},
    {"cpu", "a", 10, "v", FIELD_STRING, 0, "text", 3},
    {"other/m2", "a", 10, "v", FIELD_INT, 4, NULL, 4},
    {"m1", "a", 10, "v", FIELD_INT, 5, NULL, 2},
    {"m1", "a", 10, "w", FIELD_BOOL, 1, NULL, 2},
    {"m3", "new", 30, "v", FIELD_INT, 6, NULL, 0},
};

static struct buf *make_sample(struct block_view *ret_view)
{
    struct buf *entry = entries_mixed_block(&(struct entries_from){0}, sample, 8);

    cr_assert_eq(block_view(entry->bytes + HEADER, entry->size - HEADER, true, ret_view), ERR_OK);
    return entry;
}

static uint64_t newest_of(const struct block_view *view, const char *table, uint32_t id)
{
    struct block_newest newest = {0};
    struct block_newest_value value;
    char key[256];

    cr_assert(block_newest_open(&newest, 1, view));
    cr_assert_eq(
        block_newest(&newest,
                     (struct slice){key, key_table_size(key, entries_key(table, "a", key))}, id,
                     slice_from_text("v"), &value),
        COLUMN_NEWEST_FOUND);
    block_newest_fini(&newest);
    return value.value.bits;
}

Test(block_mixed, is_written_and_read_as_the_golden_file)
{
    struct block_view view;
    struct buf *entry = make_sample(&view);
    FILE *file = fopen(GOLDEN_DIR "/block_v3.bin", getenv("GOLDEN_WRITE") != NULL ? "w+b" : "rb");
    uint8_t golden[1024];
    struct block *block;

    cr_assert_not_null(file);
    if (getenv("GOLDEN_WRITE") != NULL)
        cr_assert_eq(fwrite(entry->bytes + HEADER, 1, view.size, file), view.size);
    cr_assert_eq(fseek(file, 0, SEEK_SET), 0);
    cr_assert_eq(fread(golden, 1, sizeof golden, file), view.size);
    cr_assert_eq(fclose(file), 0);
    cr_assert_arr_eq(golden, entry->bytes + HEADER, view.size);
    cr_assert_eq(view.header.version, BLOCK_VERSION_MIXED);
    cr_assert_eq(block_load(&view, &block), ERR_OK, "%s", err_detail());
    cr_assert(block_sections(block) == 4 && block_mixed_sections(block) == 3);
    cr_assert(block_section(block, 0)->rows == 4 && block_section(block, 0)->table_key_size == 3);
    block_free(block);
    buf_unref(entry);
}

Test(block_mixed, a_block_without_one_has_the_old_version_and_must_not_have_one)
{
    struct buf *plain = entries_mixed_block(&(struct entries_from){0}, sample + 3, 1);
    struct block_view view;
    struct buf *entry = make_sample(&view);
    struct block *block;

    cr_assert_eq(block_view_again(plain->bytes + HEADER, plain->size - HEADER).header.version,
                 BLOCK_VERSION);
    view.header.version = BLOCK_VERSION;
    cr_assert_eq(block_load(&view, &block), ERR_CORRUPT);
    buf_unref(plain);
    buf_unref(entry);
}

Test(block_mixed, a_table_has_the_mixed_sections_of_its_database)
{
    struct block_view view;
    struct buf *entry = make_sample(&view);
    struct block *block;

    cr_assert_eq(block_load_table(&view, (struct slice){"\2db\3cpu", 7}, &block), ERR_OK);
    cr_assert(block_sections(block) == 3 && block_mixed_sections(block) == 2);
    block_free(block);
    cr_assert_eq(block_load_table(&view, (struct slice){"\5other\2m2", 9}, &block), ERR_OK);
    cr_assert(block_sections(block) == 1 && block_mixed_sections(block) == 1);
    block_free(block);
    buf_unref(entry);
}

Test(block_mixed, the_newest_value_is_that_of_the_last_section)
{
    struct block_view view;
    struct buf *entry = make_sample(&view);

    cr_assert_eq(newest_of(&view, "m0", 0), 3);
    cr_assert_eq(newest_of(&view, "m1", 1), 5);
    cr_assert_eq(newest_of(&view, "other/m2", 3), 4);
    buf_unref(entry);
}

Test(block_mixed, a_forgotten_series_gets_its_key_in_each_of_its_sections)
{
    struct block_view view;
    struct buf *entry = make_sample(&view);
    struct block_trimmed trimmed;
    char key[256];
    const struct block_trim_key forgotten = {.id = 1, .key = {key, entries_key("m1", "a", key)}};
    uint32_t ids[3];

    cr_assert_eq(block_trim_ids(entry->bytes + HEADER, view.size, &forgotten, 1, 0, &trimmed),
                 ERR_OK);
    cr_assert(trimmed.rows == 7 && trimmed.points == 8 && trimmed.fresh_count == 3);
    for (uint32_t i = 0; i < 3; i++) /* The block's own new series is number 0. */
        ids[i] = trimmed.fresh[i] == 0 ? 7 : 9;
    cr_assert_eq(block_view(trimmed.buf->bytes, trimmed.buf->size, true, &view), ERR_OK);
    block_stamp(trimmed.buf->bytes, &view, ids);
    cr_assert_eq(newest_of(&view, "m1", 9), 5);
    cr_assert_eq(newest_of(&view, "m3", 7), 6);
    cr_assert_eq(newest_of(&view, "m0", 0), 3);
    buf_unref(trimmed.buf);
    free(trimmed.fresh);
    buf_unref(entry);
}

Test(block_mixed, its_keys_differ_from_table_keys_for_names_of_any_length)
{
    static char name[NAME_SIZE_MAX], table_key[2 * NAME_SIZE_MAX + 8];

    memset(name, 'x', sizeof name);
    for (size_t size = 1; size <= NAME_SIZE_MAX; size++) {
        struct slice database = {name, size}, stored;
        struct bytes key = {0};

        block_mixed_begin_key(database, &key);
        stored = block_mixed_stored_key(bytes_slice(&key));
        cr_assert(block_mixed_is_key(stored) && stored.size == size + 1 + (size >= 128));
        for (size_t table = 0; table <= 256; table += 128) {
            struct slice other = {table_key, key_write_table(database, (struct slice){name, table},
                                                             table_key, sizeof table_key)};

            cr_assert(!block_mixed_is_key(other) && block_mixed_stored_key(other).size == 0);
        }
        bytes_fini(&key);
    }
}
