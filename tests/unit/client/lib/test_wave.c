/*
 * When rows leave together. tests/unit/client/lib/test_rows.c has the rows of several shards.
 */
#include <criterion/criterion.h>

#include "client/lib/wave.h"

enum { MS = 1000 * 1000 };

static struct wave wave;

/* Add rows until a wave is full, and send it. Returns its rows, or 0 if the caller's window was
 * full first. */
static uint32_t fill(uint64_t window)
{
    uint32_t rows;

    while (!wave_is_full(&wave)) {
        if (wave.waiting + wave.in_flight == window)
            return 0;
        wave_add(&wave);
    }
    rows = (uint32_t)wave.waiting;
    wave_sent(&wave, rows);
    return rows;
}

/* A site that stalls lets the caller show its whole window. */
static void show_window(uint32_t window)
{
    for (uint32_t i = 0; i < window; i++)
        wave_add(&wave);
    wave_sent(&wave, window);
    wave_completed(&wave, window);
}

Test(wave, a_small_window_never_waits_for_a_wave)
{
    show_window(32000);
    cr_assert_eq(fill(WAVE_BUSY_ROWS - 1), 0);
    cr_assert_not(wave_is_gathering(&wave));
}

Test(wave, a_caller_can_fill_one_while_another_is_in_flight)
{
    for (uint32_t window = 2 * WAVE_BUSY_ROWS; window < 100000; window += window / 3) {
        uint32_t expected = window / 2;

        wave = (struct wave){0};
        show_window(window);
        cr_assert_eq(fill(window), expected);
        for (int i = 0; i < 3; i++) {
            cr_assert_eq(fill(window), expected, "window %u", window);
            wave_completed(&wave, expected);
        }
    }
}

Test(wave, is_late_when_its_caller_pauses)
{
    wave_add(&wave);
    cr_assert_not(wave_check_late(&wave, 0, MS));
    wave_add(&wave);
    cr_assert_not(wave_check_late(&wave, 0, 2 * (uint64_t)MS));
    cr_assert_not(wave_check_late(&wave, 0, 2 * (uint64_t)MS + WAVE_PAUSE_NS - 1));
    cr_assert(wave_check_late(&wave, 0, 2 * (uint64_t)MS + WAVE_PAUSE_NS));
}

Test(wave, is_late_when_it_fills_slowly)
{
    for (uint64_t now_ns = 0; now_ns <= WAVE_WAIT_NS_MAX; now_ns += MS) {
        wave_add(&wave);
        cr_assert_eq(wave_check_late(&wave, 0, now_ns), now_ns == WAVE_WAIT_NS_MAX);
    }
}

Test(wave, follows_a_window_that_shrinks)
{
    enum { WINDOW = 3000 };
    uint64_t now_ns = 0;
    int pauses = 0;

    show_window(32000);
    for (; fill(WINDOW) == 0; pauses++) {
        uint64_t since_ns = now_ns;

        while (!wave_check_late(&wave, since_ns, now_ns))
            now_ns += MS;
        wave_sent(&wave, WINDOW);
        wave_completed(&wave, WINDOW);
        cr_assert_lt(pauses, 40);
    }
    cr_assert_gt(pauses, 0);
}
