#include "client/embedded/millrace_outbox.h"

#include <criterion/criterion.h>

#include "tests/support/flash_rig.h"

static struct rig rig;
static struct millrace_outbox *const box = &rig.box;

static enum millrace_outbox_result put(const char *text)
{
    return millrace_outbox_put(box, text, strlen(text));
}

/* Returns the row after `*id`, or "" if there is none. */
static const char *next(uint32_t *id)
{
    static char line[MILLRACE_OUTBOX_LINE_SIZE];
    size_t size;

    return millrace_outbox_next(box, id, line, &size) == MILLRACE_OUTBOX_OK ? line : "";
}

static void deliver(const char *expected)
{
    uint32_t id = 0;
    const char *line = next(&id);

    cr_assert_str_eq(line, expected);
    cr_assert_eq(millrace_outbox_pop(box, id), MILLRACE_OUTBOX_OK);
}

static void set_time(uint64_t time_ms)
{
    cr_assert_eq(millrace_outbox_set_time(box, time_ms), MILLRACE_OUTBOX_OK);
}

static uint32_t drain(void)
{
    uint32_t count = 0;

    for (uint32_t id = 0; *next(&id) != '\0'; id = 0, count++)
        cr_assert_eq(millrace_outbox_pop(box, id), MILLRACE_OUTBOX_OK);
    return count;
}

Test(millrace_outbox, power_cuts_lose_and_change_no_row)
{
    uint64_t seed = seed_of_run("outbox");

    for (uint32_t i = 0; i < 10; i++) {
        rig_init(&rig, 256, 3 + i % 3, 1u << i / 2);
        rig.random = seed + i;
        rig.device.drop_oldest = i % 2;
        rig_cut_power(&rig, 300);
        cr_assert(rig.estimated > 0 && rig.repeated > 0 && rig.torn_erases > 0);
    }
}

static void fill_three_starts(void)
{
    rig_init(&rig, 128, 6, 4);
    for (int start = 0; start < 3; start++) {
        rig.now_ms += 10;
        cr_assert_eq(put("t n=1"), MILLRACE_OUTBOX_OK);
        rig.now_ms += 5;
        cr_assert_eq(put("t n=2"), MILLRACE_OUTBOX_OK);
        rig.now_ms += 5000;
        if (start < 2)
            rig_restart(&rig);
    }
    cr_assert_eq(millrace_outbox_next(box, &(uint32_t){0}, (char[MILLRACE_OUTBOX_LINE_SIZE]){0},
                                      &(size_t){0}),
                 MILLRACE_OUTBOX_NO_TIME);
    set_time(RIG_TIME_MS + 5115);
    cr_assert_eq(put("t n=3"), MILLRACE_OUTBOX_OK);
    deliver("t n=1,time_estimated=true 1700000000078");
}

Test(millrace_outbox, golden_flash_holds_rows_of_three_starts)
{
    FILE *file = fopen(GOLDEN_DIR "/outbox_v1.bin", "rb");
    uint8_t golden[6 * 128];

    fill_three_starts();
    cr_assert_not_null(file);
    cr_assert_eq(fread(golden, 1, sizeof golden, file), sizeof golden);
    fclose(file);
    cr_assert_arr_eq(rig.cells, golden, sizeof golden);
    rig_init(&rig, 128, 6, 4);
    memcpy(rig.cells, golden, sizeof golden);
    rig_restart(&rig);
    deliver("t n=2,time_estimated=true 1700000000083");
    deliver("t n=1,time_estimated=true 1700000000094");
    deliver("t n=2,time_estimated=true 1700000000099");
    deliver("t n=1 1700000000110");
    deliver("t n=2 1700000000115");
    deliver("t n=3 1700000005115");
    cr_assert_eq(drain() + box->torn_pages, 0);
}

Test(millrace_outbox, full_outbox_without_the_time_drains_after_torn_anchors)
{
    uint32_t count = 0;

    rig_init(&rig, 128, 4, 4);
    while (put("t n=1234") == MILLRACE_OUTBOX_OK)
        count++;
    cr_assert(count == 8 && box->refused == 1);
    for (int i = 0; i < 20; i++) {
        rig.countdown = 2;
        millrace_outbox_set_time(box, RIG_TIME_MS);
        rig_restart(&rig);
    }
    rig.countdown = 0;
    set_time(RIG_TIME_MS);
    cr_assert_eq(drain(), count);
}

Test(millrace_outbox, page_with_only_a_header_is_still_free_for_the_anchor)
{
    rig_init(&rig, 128, 3, 8);
    while (put("t n=123456789012345678901234567890") == MILLRACE_OUTBOX_OK ||
           put("t n=1") == MILLRACE_OUTBOX_OK)
        continue;
    set_time(RIG_TIME_MS);
    cr_assert_eq(box->sequence, 2);
    rig.unreadable[box->address + 16] = true;
    rig_restart(&rig);
    set_time(RIG_TIME_MS);
    cr_assert_eq(drain(), 2);
}

Test(millrace_outbox, pop_of_a_dropped_row_marks_no_other)
{
    uint32_t id = 0;

    rig_init(&rig, 128, 3, 4);
    rig.device.drop_oldest = true;
    set_time(RIG_TIME_MS);
    put("t n=1");
    next(&id);
    for (int i = 1; i < 13; i++)
        cr_assert_eq(put("t n=2"), MILLRACE_OUTBOX_OK);
    cr_assert_eq(millrace_outbox_pop(box, id), MILLRACE_OUTBOX_OK);
    cr_assert_eq(box->dropped, 8);
    cr_assert_eq(drain(), 5);
}

Test(millrace_outbox, flash_failures_are_returned_and_counted)
{
    uint32_t id = 0;

    rig_init(&rig, 128, 4, 4);
    set_time(RIG_TIME_MS);
    put("t n=1");
    rig.off = true;
    cr_assert_eq(put("t n=2"), MILLRACE_OUTBOX_FLASH);
    cr_assert_eq(put("t n=3"), MILLRACE_OUTBOX_FLASH);
    next(&id);
    cr_assert_eq(millrace_outbox_pop(box, id), MILLRACE_OUTBOX_FLASH);
    cr_assert_eq(box->flash_errors, 3);
    rig.off = false;
    put("t n=4");
    deliver("t n=4 1700000000003");
}

Test(millrace_outbox, corrupt_record_is_counted_and_hides_no_later_put)
{
    rig_init(&rig, 128, 4, 4);
    set_time(RIG_TIME_MS);
    put("t n=1");
    rig.cells[box->address + 32] ^= 1;
    put("t n=2");
    deliver("t n=2 1700000000001");
    cr_assert_eq(box->torn_pages, 1);
}

Test(millrace_outbox, timestamps_increase_when_the_clock_wraps_or_is_corrected)
{
    rig_init(&rig, 256, 4, 4);
    set_time(RIG_TIME_MS);
    put("t n=1");
    put("t n=2");
    set_time(RIG_TIME_MS - 1);
    put("t n=3");
    rig.now_ms += 3000000000;
    put("t n=4");
    rig.now_ms += 3000000000;
    put("t n=5");
    deliver("t n=1 1700000000000");
    deliver("t n=2 1700000000001");
    deliver("t n=3 1700000000002");
    deliver("t n=4 1702999999999");
    deliver("t n=5 1705999999999");
}

Test(millrace_outbox, wrong_arguments_are_refused)
{
    static const char *const rows[] = {"", "t n=1 1700000000000", "t n=1\n", "t ", "# n=1"};
    char text[MILLRACE_OUTBOX_TEXT_MAX + 1];

    rig_init(&rig, 512, 4, 4);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        cr_assert_eq(put(rows[i]), MILLRACE_OUTBOX_INVALID, "%s", rows[i]);
    memset(text, 't', sizeof text);
    cr_assert_eq(millrace_outbox_put(box, text, sizeof text), MILLRACE_OUTBOX_INVALID);
    cr_assert_eq(millrace_outbox_put(box, text, sizeof text - 1), MILLRACE_OUTBOX_OK);
    cr_assert_eq(box->refused, 6);
    cr_assert_eq(millrace_outbox_set_time(box, 1700000000), MILLRACE_OUTBOX_INVALID);
    rig.device.page_count = 5;
    cr_assert_eq(millrace_outbox_open(box, &rig.device), MILLRACE_OUTBOX_INVALID);
    cr_assert_eq(put("t n=1"), MILLRACE_OUTBOX_INVALID);
    cr_assert_eq(drain(), 0);
}

Test(millrace_outbox, lines_are_escaped_or_refused)
{
    static const char *const names[] = {"", "a\\", "a\nb"};
    struct millrace_line line;

    rig_init(&rig, 512, 4, 4);
    set_time(RIG_TIME_MS);
    millrace_line_begin(&line, "a b");
    millrace_line_tag(&line, "c,d", "e=f");
    millrace_line_integer(&line, "i", INT64_MIN);
    millrace_line_decimal(&line, "d", -5, 3);
    millrace_line_decimal(&line, "e", INT64_MAX, 18);
    millrace_line_string(&line, "s", "\"\\");
    cr_assert_eq(millrace_outbox_put(box, line.text, line.size), MILLRACE_OUTBOX_OK);
    deliver("a\\ b,c\\,d=e\\=f i=-9223372036854775808i,d=-0.005,e=9.223372036854775807,"
            "s=\"\\\"\\\\\" 1700000000000");
    millrace_line_tag(&line, "after", "field");
    cr_assert_eq(millrace_outbox_put(box, line.text, line.size), MILLRACE_OUTBOX_INVALID);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        millrace_line_begin(&line, "t");
        millrace_line_tag(&line, "k", names[i]);
        millrace_line_integer(&line, "n", 1);
        cr_assert_eq(millrace_outbox_put(box, line.text, line.size), MILLRACE_OUTBOX_INVALID);
    }
    millrace_line_begin(&line, "t");
    for (int i = 0; i < 100; i++)
        millrace_line_integer(&line, "n", 1);
    cr_assert_eq(millrace_outbox_put(box, line.text, line.size), MILLRACE_OUTBOX_INVALID);
}
