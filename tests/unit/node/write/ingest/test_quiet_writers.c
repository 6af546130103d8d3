/*
 * Whose writes may wait, and for how long.
 */
#include <criterion/criterion.h>

#include "node/write/ingest/quiet_writers.h"

static struct quiet_writers writers = {.are_many = true};
static struct quiet_writer writer;
static uint64_t now_ms = 5000;

static uint32_t write_after(uint64_t silence_ms, uint32_t delay_ms)
{
    quiet_writers_respond(&writer, now_ms);
    return quiet_writers_begin(&writers, &writer, delay_ms, now_ms += silence_ms);
}

Test(quiet_writers, a_write_waits_for_a_fraction_of_the_silence_and_at_most_for_the_setting)
{
    cr_assert_eq(quiet_writers_begin(&writers, &writer, 100, now_ms), 0, "it is new");
    cr_assert_eq(write_after(UINT64_C(1) << 32, 100), 100);
    cr_assert_eq(quiet_writers_begin(&writers, &writer, 100, now_ms), 100, "it came with the last");
    cr_assert_eq(write_after(900, 30), 30);
    cr_assert_eq(write_after(900, 0), 0);
    cr_assert_eq(write_after(900, 100), 100);
    cr_assert_eq(write_after(500, 100), 50);
    cr_assert_eq(write_after(100, 100), 12);
    cr_assert_eq(write_after(79, 100), 0);
}

Test(quiet_writers, a_writer_that_waits_for_responses_is_not_delayed_even_after_a_pause)
{
    for (unsigned i = 0; i < 6; i++)
        cr_assert_eq(write_after(i % 2 * 60000, 100), 0);
}

Test(quiet_writers, nobody_waits_unless_all_workers_together_have_many_quiet_writes)
{
    static const uint32_t others[] = {0, QUIET_WRITERS_PER_S - 1, QUIET_WRITERS_PER_S, 0};

    quiet_writers_tick(&writers, now_ms);
    cr_assert_eq(write_after(1000, 100), 0);
    for (unsigned i = 0; i < 4; i++) {
        quiet_writers_tick(&(struct quiet_writers){.writes = others[i]}, now_ms);
        quiet_writers_tick(&writers, now_ms);
        cr_assert_eq(write_after(1000, 100), i == 2 ? 100 : 0, "second %u", i);
    }
}
