/*
 * Which connections are expected, and whose writes may wait. The test moves the clock.
 */
#include <criterion/criterion.h>
#include <stdbool.h>

#include "node/write/ingest/writers.h"

enum { COMMIT_US = 300, WAIT_US = WRITERS_EXPECT_MS * 1000 };

static struct writers writers;
static uint64_t now_us = 1000000;

/* ---- Prompt writers ------------------------------------------------------------------------ */

static bool is_waiting(void)
{
    return now_us / 1000 < writers.until_ms && writers.expected > 0;
}

/* After `pause_us`, all write at once, and get their responses after `commit_us`. */
static void write_all(struct writer_timing *all, int count, uint64_t pause_us, uint64_t commit_us)
{
    uint64_t began_ns = (now_us += pause_us) * 1000;

    for (int i = 0; i < count; i++)
        writers_begin(&writers, &all[i], 100, began_ns);
    now_us += commit_us;
    for (int i = 0; i < count; i++)
        writers_respond(&writers, &all[i], began_ns, now_us * 1000, now_us / 1000);
}

static void become_prompt(struct writer_timing *all, int count)
{
    for (int i = 0; i <= WRITERS_STREAK; i++) {
        cr_assert_not(is_waiting());
        write_all(all, count, 50, COMMIT_US);
    }
    cr_assert(is_waiting());
}

Test(writers, the_wait_ends_when_the_last_prompt_writer_is_back)
{
    struct writer_timing all[2] = {0}, other = {0};

    become_prompt(all, 2);
    writers_begin(&writers, &all[0], 100, now_us * 1000);
    writers_begin(&writers, &other, 100, now_us * 1000);
    cr_assert(is_waiting());
    writers_begin(&writers, &all[1], 100, now_us * 1000);
    cr_assert_not(is_waiting());
}

Test(writers, nobody_waits_for_a_writer_that_pauses_longer_than_a_commit_or_the_limit)
{
    struct writer_timing writer = {0};

    for (int i = 0; i < 3 * WRITERS_STREAK; i++) {
        write_all(&writer, 1, COMMIT_US + 1, COMMIT_US);
        cr_assert_not(is_waiting());
    }
    for (int i = 0; i < 3 * WRITERS_STREAK; i++) {
        write_all(&writer, 1, WRITERS_EXPECT_MS_MAX * 1000 + 1, 10 * WAIT_US);
        cr_assert_not(is_waiting());
    }
}

Test(writers, a_writer_that_stops_is_waited_for_once)
{
    struct writer_timing all[2] = {0};

    become_prompt(all, 2);
    write_all(all, 1, 50, WAIT_US + COMMIT_US);
    /* The other writer is no longer expected, so its late write does not end the wait for this
     * one. */
    writers_begin(&writers, &all[1], 100, now_us * 1000);
    cr_assert(is_waiting());
    writers_begin(&writers, &all[0], 100, now_us * 1000);
    cr_assert_not(is_waiting());
}

Test(writers, a_connection_with_several_writes_in_flight_is_not_prompt)
{
    struct writer_timing writer = {0};

    become_prompt(&writer, 1);
    writers_begin(&writers, &writer, 100, now_us * 1000);
    write_all(&writer, 1, 1, COMMIT_US);
    cr_assert_not(is_waiting());
}

Test(writers, the_wait_grows_with_the_time_of_a_write_up_to_a_limit)
{
    struct writer_timing writer = {0};

    become_prompt(&writer, 1);
    cr_assert_eq(writers.until_ms, now_us / 1000 + WRITERS_EXPECT_MS);
    write_all(&writer, 1, 50, 5000);
    cr_assert_eq(writers.until_ms, now_us / 1000 + 5);
    write_all(&writer, 1, 4000, 1000000);
    cr_assert_eq(writers.until_ms, now_us / 1000 + WRITERS_EXPECT_MS_MAX);
}

/* ---- Patience ------------------------------------------------------------------------------ */

static struct writer_timing device;

static uint32_t begin_write(uint32_t delay_ms)
{
    writers_begin(&writers, &device, delay_ms, now_us * 1000);
    return device.patience_ms;
}

static uint32_t write_after(uint64_t pause_ms, uint32_t delay_ms)
{
    writers_respond(&writers, &device, now_us * 1000, now_us * 1000, now_us / 1000);
    now_us += pause_ms * 1000;
    return begin_write(delay_ms);
}

Test(writers, a_write_waits_for_a_fraction_of_the_pause_and_at_most_for_the_setting)
{
    cr_assert_eq(begin_write(100), 0, "it is new");
    cr_assert_eq(write_after(UINT64_C(1) << 32, 100), 100);
    cr_assert_eq(begin_write(100), 100, "it came with the last");
    cr_assert_eq(write_after(900, 30), 30);
    cr_assert_eq(write_after(900, 0), 0);
    cr_assert_eq(write_after(900, 100), 100);
    cr_assert_eq(write_after(500, 100), 50);
    cr_assert_eq(write_after(100, 100), 12);
    cr_assert_eq(write_after(79, 100), 0);
}

Test(writers, a_writer_that_waits_for_responses_is_not_delayed_even_after_a_pause)
{
    for (unsigned i = 0; i < 6; i++)
        cr_assert_eq(write_after(i % 2 * 60000, 100), 0);
}

Test(writers, the_rate_counts_the_patient_writes_of_all_workers)
{
    writers_tick(&writers, now_us / 1000);
    for (uint32_t others = 0; others < 100; others += 33) {
        (void)write_after(1000, 100);
        (void)begin_write(100); /* It shares the commit of the first in any case. */
        writers_tick(&(struct writers){.patient = others}, now_us / 1000);
        writers_tick(&writers, now_us / 1000);
        cr_assert_eq(writers.patient_per_s, others + 1);
    }
}
