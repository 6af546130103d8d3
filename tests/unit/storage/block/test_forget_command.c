#include <criterion/criterion.h>

#include <stdio.h>

#include "storage/block/entry.h"
#include "storage/block/forget_command.h"

static const uint32_t ranges[][2] = {{0, 1}, {5, 300}, {300, 301}, {1u << 31, UINT32_MAX}};

static struct buf *sample(void)
{
    struct forget_command_writer writer = {0};

    for (size_t i = 0; i < 4; i++)
        forget_command_add(&writer, ranges[i][0], ranges[i][1]);
    return forget_command_entry(&writer, 3, 77);
}

Test(forget_command, is_written_as_the_golden_one_and_read_back)
{
    FILE *file = fopen(GOLDEN_DIR "/entry_forget_series_v1.bin", "rb");
    struct buf *entry = sample();
    struct forget_command command;
    struct entry_header header;
    uint8_t golden[128];

    cr_assert_not_null(file);
    cr_assert_eq(fread(golden, 1, sizeof golden, file), entry->size);
    cr_assert_eq(fclose(file), 0);
    cr_assert_arr_eq(entry->bytes, golden, entry->size);
    cr_assert_eq(entry_check(entry->bytes, entry->size, &header), ERR_OK);
    cr_assert(header.kind == ENTRY_FORGET_SERIES && header.shard == 3);
    cr_assert_eq(forget_command_read(entry, &command), ERR_OK);
    cr_assert_eq(command.as_of, 77);
    for (size_t i = 0; i < 4; i++) {
        cr_assert(forget_command_next(&command));
        cr_assert(command.first == ranges[i][0] && command.end == ranges[i][1]);
    }
    cr_assert_not(forget_command_next(&command));
    buf_unref(entry);
}

Test(forget_command, refuses_a_cut_or_empty_range_and_ids_that_overflow)
{
    enum { RANGES_AT = sizeof(struct entry_header) + 8 };
    struct buf *entry = sample();
    uint32_t size = entry->size;
    struct forget_command command;

    for (entry->size = 0; entry->size <= RANGES_AT + 1; entry->size++)
        cr_assert_eq(forget_command_read(entry, &command), ERR_INVALID);
    entry->size = size - 1;
    cr_assert_eq(forget_command_read(entry, &command), ERR_INVALID);
    entry->size = size;
    entry->bytes[RANGES_AT + 1] = 0;
    cr_assert_eq(forget_command_read(entry, &command), ERR_INVALID);
    entry->bytes[RANGES_AT + 1] = 2;
    cr_assert_eq(forget_command_read(entry, &command), ERR_INVALID);
    buf_unref(entry);
}
