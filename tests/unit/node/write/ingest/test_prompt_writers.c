/*
 * Which connections a wave waits for, on a clock of microseconds that the test moves.
 */
#include <criterion/criterion.h>
#include <stdbool.h>

#include "node/write/ingest/prompt_writers.h"

enum { COMMIT_US = 300, WAIT_US = PROMPT_WRITERS_WAIT_MS * 1000 };

static struct prompt_writers writers;
static uint64_t now_us = 1000000;

static bool is_waiting(void)
{
    return now_us / 1000 < prompt_writers_until(&writers);
}

/* After `pause_us`, all write at once, and get their responses after `commit_us`. */
static void write_all(struct prompt_writer *all, int count, uint64_t pause_us, uint64_t commit_us)
{
    uint64_t began_ns = (now_us += pause_us) * 1000;

    for (int i = 0; i < count; i++)
        prompt_writers_begin(&writers, &all[i], began_ns);
    now_us += commit_us;
    for (int i = 0; i < count; i++)
        prompt_writers_respond(&writers, &all[i], began_ns, now_us * 1000, now_us / 1000);
}

static void become_prompt(struct prompt_writer *all, int count)
{
    for (int i = 0; i <= PROMPT_WRITERS_STREAK; i++) {
        cr_assert_not(is_waiting());
        write_all(all, count, 50, COMMIT_US);
    }
    cr_assert(is_waiting());
}

Test(prompt_writers, the_wait_ends_when_the_last_prompt_writer_is_back)
{
    struct prompt_writer all[2] = {0}, other = {0};

    become_prompt(all, 2);
    prompt_writers_begin(&writers, &all[0], now_us * 1000);
    prompt_writers_begin(&writers, &other, now_us * 1000);
    cr_assert(is_waiting());
    prompt_writers_begin(&writers, &all[1], now_us * 1000);
    cr_assert_not(is_waiting());
}

Test(prompt_writers, nobody_waits_for_a_writer_that_pauses_longer_than_a_commit_or_the_limit)
{
    struct prompt_writer writer = {0};

    for (int i = 0; i < 3 * PROMPT_WRITERS_STREAK; i++) {
        write_all(&writer, 1, COMMIT_US + 1, COMMIT_US);
        cr_assert_not(is_waiting());
    }
    for (int i = 0; i < 3 * PROMPT_WRITERS_STREAK; i++) {
        write_all(&writer, 1, PROMPT_WRITERS_WAIT_MS_MAX * 1000 + 1, 10 * WAIT_US);
        cr_assert_not(is_waiting());
    }
}

Test(prompt_writers, a_writer_that_stops_is_waited_for_once)
{
    struct prompt_writer all[2] = {0};

    become_prompt(all, 2);
    write_all(all, 1, 50, WAIT_US + COMMIT_US);
    /* The other writer is no longer expected, so its late write does not end the wait for this
     * one. */
    prompt_writers_begin(&writers, &all[1], now_us * 1000);
    cr_assert(is_waiting());
    prompt_writers_begin(&writers, &all[0], now_us * 1000);
    cr_assert_not(is_waiting());
}

Test(prompt_writers, a_connection_with_several_writes_in_flight_is_not_prompt)
{
    struct prompt_writer writer = {0};

    become_prompt(&writer, 1);
    prompt_writers_begin(&writers, &writer, now_us * 1000);
    write_all(&writer, 1, 1, COMMIT_US);
    cr_assert_not(is_waiting());
}

Test(prompt_writers, the_wait_grows_with_the_time_of_a_write_up_to_a_limit)
{
    struct prompt_writer writer = {0};

    become_prompt(&writer, 1);
    cr_assert_eq(prompt_writers_until(&writers), now_us / 1000 + PROMPT_WRITERS_WAIT_MS);
    write_all(&writer, 1, 50, 5000);
    cr_assert_eq(prompt_writers_until(&writers), now_us / 1000 + 5);
    write_all(&writer, 1, 4000, 1000000);
    cr_assert_eq(prompt_writers_until(&writers), now_us / 1000 + PROMPT_WRITERS_WAIT_MS_MAX);
}
