#include "client/embedded/millrace_outbox.h"

#include <criterion/criterion.h>

#include "tests/support/boundaries.h"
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

static void read_golden(const char *path, uint8_t golden[6 * 128])
{
    FILE *file = fopen(path, "rb");

    cr_assert_not_null(file);
    cr_assert_eq(fread(golden, 128, 6, file), 6);
    fclose(file);
}

static void deliver_golden(const uint8_t golden[6 * 128])
{
    rig_init(&rig, 128, 6, 4);
    memcpy(rig.cells, golden, (size_t)6 * 128);
    rig_restart(&rig);
    deliver("t n=2,time_estimated=true 1700000000083");
    deliver("t n=1,time_estimated=true 1700000000094");
    deliver("t n=2,time_estimated=true 1700000000099");
    deliver("t n=1 1700000000110");
    deliver("t n=2 1700000000115");
    deliver("t n=3 1700000005115");
    cr_assert_eq(drain() + box->torn_pages, 0);
}

Test(millrace_outbox, golden_flash_holds_rows_of_three_starts)
{
    uint8_t golden[6 * 128];

    fill_three_starts();
    read_golden(GOLDEN_DIR "/outbox_v1_ordered.bin", golden);
    cr_assert_arr_eq(rig.cells, golden, sizeof golden);
    deliver_golden(golden);
    read_golden(GOLDEN_DIR "/outbox_v1.bin", golden);
    deliver_golden(golden);
}

Test(millrace_outbox, full_outbox_without_the_time_drains_after_torn_anchors)
{
    uint32_t count = 0;

    rig_init(&rig, 128, 4, 4);
    while (put("t n=1234") == MILLRACE_OUTBOX_OK)
        count++;
    cr_assert(count == 7 && box->refused == 1);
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
    put("t n=1");
    put("t n=123456789");
    set_time(RIG_TIME_MS);
    cr_assert_eq(box->sequence, 2);
    memset(rig.unreadable + 128 + 88, true, 40);
    memset(rig.unreadable + 2 * 128 + 16, true, 112);
    rig_restart(&rig);
    set_time(RIG_TIME_MS);
    cr_assert_eq(drain(), 2);
}

Test(millrace_outbox, page_that_0_8_0_has_begun_without_a_header_displaces_no_row)
{
    rig_init(&rig, 128, 3, 4);
    rig.device.drop_oldest = true;
    set_time(RIG_TIME_MS);
    for (int i = 0; i < 8; i++)
        put("t n=1");
    put("t n=2");
    memset(rig.cells, 0xff, 16);
    rig_restart(&rig);
    cr_assert(drain() == 8 && box->torn_pages == 1);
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
    cr_assert_geq(box->flash_errors, 3);
    rig.off = false;
    put("t n=4");
    deliver("t n=4 1700000000001");
}

Test(millrace_outbox, corrupt_record_is_counted_and_hides_no_later_put)
{
    rig_init(&rig, 128, 4, 4);
    set_time(RIG_TIME_MS);
    put("t n=1");
    rig.cells[128 + 32] ^= 1;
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

Test(millrace_outbox, no_timestamp_is_reused_after_a_burst_or_when_the_time_is_set_back)
{
    rig_init(&rig, 256, 6, 4);
    set_time(RIG_TIME_MS);
    for (int i = 0; i < 1000; i++)
        cr_assert(put("t n=1") == MILLRACE_OUTBOX_OK && drain() == 1);
    put("t n=2");
    deliver("t n=2,time_estimated=true 1700000001000");
    rig_restart(&rig);
    set_time(RIG_TIME_MS + 500);
    put("t n=3");
    deliver("t n=3 1700000001001");
    set_time(RIG_TIME_MS - 3600000);
    put("t n=4");
    deliver("t n=4,time_estimated=true 1700000001002");
    for (int start = 0; start < 2; start++) {
        rig_restart(&rig);
        rig.now_ms += 10;
        put("t n=5");
    }
    set_time(RIG_TIME_MS);
    put("t n=6");
    deliver("t n=5,time_estimated=true 1700000001013");
    deliver("t n=5,time_estimated=true 1700000001024");
    deliver("t n=6,time_estimated=true 1700000001025");
    rig_restart(&rig);
    put("t n=7");
    set_time(RIG_TIME_MS + 1000);
    deliver("t n=7 1700000001026");
    rig.now_ms += 100;
    put("t n=8");
    deliver("t n=8 1700000001100");
    cr_assert_eq(box->time_resets, 0);
}

Test(millrace_outbox, time_that_was_years_ahead_is_corrected_and_counted)
{
    rig_init(&rig, 256, 4, 4);
    set_time(2085978496000); /* An NTP response of zeros. */
    put("t n=1");
    rig_restart(&rig);
    set_time(RIG_TIME_MS);
    put("t n=2");
    deliver("t n=1 2085978496000");
    deliver("t n=2 1700000000000");
    cr_assert_eq(box->time_resets, 1);
}

/* This includes the anchors, the marks and the header of the newest page. */
Test(millrace_outbox, flipped_bit_changes_no_timestamp_and_loses_at_most_one_counted_row)
{
    for (uint32_t bit = 0; bit < 8 * 128 * 4; bit += 3) {
        uint32_t count = 0;

        rig_init(&rig, 128, 5, 4);
        for (int i = 0; i < 9; i++) {
            if (i == 4)
                set_time(RIG_TIME_MS + 4);
            put((char[]){'t', ' ', 'n', '=', (char)('0' + i), '\0'});
            rig.now_ms++;
        }
        rig.cells[bit / 8] ^= (uint8_t)(1 << bit % 8);
        rig_restart(&rig);
        set_time(RIG_TIME_MS + 5000);
        for (uint32_t id = 0;; count++) {
            const char *line = next(&id);

            if (*line == '\0')
                break;
            cr_assert(strncmp(line + 5, " 170000000000", 13) == 0 && line[18] == line[4]);
            millrace_outbox_pop(box, id);
        }
        cr_assert(count == 9 || (count == 8 && box->torn_pages > 0), "bit %u", bit);
    }
}

/* The device starts anew for each row. The pages wear out while they hold undelivered rows. */
Test(millrace_outbox, worn_out_pages_stop_no_delivery)
{
    for (uint32_t i = 0; i < 6 * 8; i++) {
        uint32_t worn = (i & 1 ? 3u : 1u) << i / 8, accepted = 0, delivered = 0;
        bool seen[300] = {false};
        char text[16];

        rig_init(&rig, 128, 8, 4);
        for (uint32_t start = 0, errors = 0; start < 300; start++) {
            rig.now_ms += 100;
            rig_restart(&rig);
            rig.no_erase = start >= 14 && (i & 6) != 2 ? worn : 0;
            rig.no_program = start >= 14 && (i & 6) != 4 ? worn : 0;
            if ((i & 6) == 6)
                set_time(rig.now_ms);
            snprintf(text, sizeof text, "t n=%u", start);
            accepted += put(text) == MILLRACE_OUTBOX_OK;
            if (start < 14)
                continue;
            set_time(rig.now_ms);
            for (uint32_t id = 0;;) {
                const char *line = next(&id);
                unsigned long number;

                if (*line == '\0')
                    break;
                number = strtoul(line + 4, NULL, 10);
                delivered += !seen[number];
                seen[number] = true;
                millrace_outbox_pop(box, id);
            }
            errors += box->flash_errors;
            cr_assert(start < 250 || (seen[start] && errors > 0), "case %u, start %u", i, start);
        }
        cr_assert_eq(delivered, accepted, "case %u", i);
    }
}

Test(millrace_outbox, full_outbox_without_the_time_drains_if_the_spare_page_is_worn_out)
{
    uint32_t count = 0;

    rig_init(&rig, 128, 5, 4);
    rig.no_erase = 1 << 4;
    while (put("t n=1234") == MILLRACE_OUTBOX_OK)
        count++;
    set_time(RIG_TIME_MS);
    cr_assert(count > 8 && drain() == count && box->dropped == 0);
}

/* The anchor in the second page is complete but unreadable, so the outbox erases the page again. */
static bool program_unreadably(void *context, uint32_t at, const void *data, size_t size)
{
    bool done = rig_program(context, at, data, size);

    rig.unreadable[at] = at == 256 + 24 && rig.torn_erases == 0;
    return done;
}

/* That erase fails. It corrupts the page's header, and makes the anchor readable. */
static bool erase_only_the_header(void *context, uint32_t at)
{
    if (!rig.unreadable[at + 24])
        return rig_erase(context, at);
    rig.unreadable[at + 24] = false;
    rig.cells[at] = 0xff;
    rig.cells[at + 40] = 0; /* The anchor's copy cannot be written either. */
    rig.torn_erases++;
    return false;
}

Test(millrace_outbox, anchor_in_a_page_without_a_header_dates_no_row)
{
    char first[MILLRACE_OUTBOX_LINE_SIZE];
    uint32_t id = 0;

    rig_init(&rig, 128, 3, 8);
    cr_assert_eq(put("t n=1"), MILLRACE_OUTBOX_OK);
    rig.cells[128 + 48] = 0; /* A torn record ends the first page. */
    rig_restart(&rig);
    rig.device.program = program_unreadably;
    rig.device.erase = erase_only_the_header;
    set_time(RIG_TIME_MS + 5000);
    cr_assert_eq(rig.torn_erases, 1);
    snprintf(first, sizeof first, "%s", next(&id));
    cr_assert_str_neq(first, "");
    rig_restart(&rig);
    set_time(RIG_TIME_MS + 9000);
    deliver(first);
}

Test(millrace_outbox, row_with_an_unreadable_mark_is_delivered)
{
    rig_init(&rig, 128, 3, 8);
    set_time(RIG_TIME_MS);
    cr_assert_eq(put("t n=1"), MILLRACE_OUTBOX_OK);
    rig.unreadable[128 + 40] = true;
    rig_restart(&rig);
    cr_assert_str_eq(next(&(uint32_t){0}), "t n=1 1700000000000");
}

Test(millrace_outbox, row_that_later_ones_have_passed_is_found_after_a_restart)
{
    for (uint32_t stuck = 0; stuck < 40; stuck++) {
        char expected[32];

        rig_init(&rig, 256, 8, 1u << stuck % 3);
        set_time(RIG_TIME_MS);
        for (uint32_t i = 0, id = 0; i < 40; i++) {
            cr_assert_eq(put("t n=1"), MILLRACE_OUTBOX_OK);
            next(&id);
            if (i != stuck)
                cr_assert_eq(millrace_outbox_pop(box, id), MILLRACE_OUTBOX_OK);
        }
        rig_restart(&rig);
        snprintf(expected, sizeof expected, "t n=1 %" PRIu64, RIG_TIME_MS + stuck);
        deliver(expected);
        cr_assert_eq(drain(), 0);
    }
}

Test(millrace_outbox, timed_row_dates_the_rows_whose_anchors_are_both_lost)
{
    rig_init(&rig, 256, 4, 4);
    put("t n=1");
    rig.now_ms += 50;
    set_time(RIG_TIME_MS + 50);
    put("t n=2");
    memset(rig.cells + 256 + 16 + 28, 0, (size_t)2 * 20);
    rig_restart(&rig);
    set_time(RIG_TIME_MS + 9000);
    deliver("t n=1,time_estimated=true 1700000000049");
    deliver("t n=2 1700000000050");
}

/* ---- The cost of reading, with 1 MiB of flash that never fails ---- */

enum { LARGE_PAGE = 4096, LARGE_PAGES = 256, LARGE_BYTES = LARGE_PAGE * LARGE_PAGES };

static uint8_t large[LARGE_BYTES];
static uint64_t reads, read_bytes;

static bool large_read(void *context, uint32_t at, void *data, size_t size)
{
    (void)context;
    reads++;
    read_bytes += size;
    return memcpy(data, large + at, size) != NULL;
}

static bool large_program(void *context, uint32_t at, const void *data, size_t size)
{
    (void)context;
    return memcpy(large + at, data, size) != NULL;
}

static bool large_erase(void *context, uint32_t at)
{
    (void)context;
    return memset(large + at, 0xff, LARGE_PAGE) != NULL;
}

static void wake(void)
{
    static const struct millrace_device device = {LARGE_PAGE,    LARGE_PAGES, 4,
                                                  false,         &rig,        large_read,
                                                  large_program, large_erase, rig_clock_ms};

    rig.now_ms += 1000;
    reads = read_bytes = 0;
    cr_assert_eq(millrace_outbox_open(box, &device), MILLRACE_OUTBOX_OK);
}

static void begin_large(void)
{
    memset(large, 0xff, sizeof large);
    rig.now_ms = RIG_TIME_MS;
    wake();
}

static void put_rows(uint32_t count)
{
    for (; count > 0; count--, rig.now_ms++)
        cr_assert_eq(put("pump,hall=south bar=2.50"), MILLRACE_OUTBOX_OK);
}

static void expect_cheap_wake(const char *what)
{
    cr_log_info("%s: %" PRIu64 " bytes in %" PRIu64 " reads", what, read_bytes, reads);
    cr_expect_lt(read_bytes, LARGE_BYTES / 20, "%s: %" PRIu64 " bytes", what, read_bytes);
}

Test(millrace_outbox, wake_reads_under_a_twentieth_of_the_flash)
{
    begin_large();
    put_rows(20000);
    wake();
    put_rows(1);
    expect_cheap_wake("offline, without the time");
    set_time(rig.now_ms);
    put_rows(1);
    wake();
    set_time(rig.now_ms);
    put_rows(1);
    expect_cheap_wake("offline, with the time");
    cr_assert_eq(drain(), 20003);
    wake();
    put_rows(1);
    set_time(rig.now_ms);
    cr_assert_eq(drain(), 1);
    expect_cheap_wake("all delivered");
}

/* Restarting for each row would be most of the test's time, so it only begins a new start. */
static uint64_t bytes_to_drain(uint32_t starts)
{
    begin_large();
    for (uint32_t i = 0; i < starts; i++) {
        box->start = box->head;
        put_rows(1);
    }
    wake();
    set_time(rig.now_ms);
    cr_assert_eq(drain(), starts);
    cr_log_info("%u starts: %" PRIu64 " bytes in %" PRIu64 " reads", starts, read_bytes, reads);
    return read_bytes;
}

Test(millrace_outbox, draining_starts_without_the_time_takes_linear_reads)
{
    cr_assert_lt(bytes_to_drain(5000), 12 * bytes_to_drain(500));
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

/* Positions have 32 bits, so with these pages they also wrap at 2^25 and at 2^31. */
Test(millrace_outbox, page_numbers_and_positions_pass_every_boundary)
{
    for (unsigned i = 0; i < BOUNDARIES_32 + 2; i++) {
        uint32_t limit = i < BOUNDARIES_32 ? (uint32_t)boundary(i) : 1u << (24 + i - BOUNDARIES_32);
        uint32_t header[4];

        rig_init(&rig, 128, 6, 4);
        put("t n=0");
        memcpy(header, rig.cells + 128, sizeof header);
        header[1] = limit - 3;
        header[3] = millrace_outbox_crc(0, header, 12);
        rig_init(&rig, 128, 6, 4);
        memcpy(rig.cells, header, sizeof header);
        rig_restart(&rig);
        for (uint64_t turn = 0; turn < 12; turn++) {
            set_time(RIG_TIME_MS + turn * 1000);
            for (int row = 0; row < 5; row++) /* Four of them end exactly with a page. */
                cr_assert_eq(put("t n=12345678"), MILLRACE_OUTBOX_OK);
            rig_restart(&rig);
            cr_assert_eq(drain(), 5, "at page %u", box->sequence);
        }
        cr_assert_gt(box->sequence, limit + 6);
    }
}

Test(millrace_outbox, puts_fail_after_the_last_page_number_and_no_row_is_lost)
{
    uint32_t header[4];

    rig_init(&rig, 128, 6, 4);
    put("t n=0");
    memcpy(header, rig.cells + 128, sizeof header);
    header[1] = UINT32_MAX - 1;
    header[3] = millrace_outbox_crc(0, header, 12);
    rig_init(&rig, 128, 6, 4);
    memcpy(rig.cells, header, sizeof header);
    rig_restart(&rig);
    set_time(RIG_TIME_MS);
    for (int row = 0; row < 9; row++) /* A page holds three. */
        cr_assert_eq(put("t n=12345678"), row < 6 ? MILLRACE_OUTBOX_OK : MILLRACE_OUTBOX_FLASH);
    rig_restart(&rig);
    cr_assert_eq(box->sequence, UINT32_MAX);
    cr_assert_eq(drain(), 6);
    cr_assert_eq(put("t n=12345678"), MILLRACE_OUTBOX_FLASH);
}
