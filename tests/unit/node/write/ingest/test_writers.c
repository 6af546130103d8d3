/*
 * Which connections are expected, and whose writes may wait. The test moves the clock.
 */
#include <criterion/criterion.h>
#include <stdbool.h>
#include <string.h>

#include "node/write/ingest/block_due.h"
#include "node/write/ingest/writers.h"
#include "tests/support/seed.h"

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

Test(writers, a_write_on_a_schedule_waits_for_half_of_the_period_and_at_most_for_the_setting)
{
    static const uint32_t cases[][3] = {{79, 100, 10}, {79, 6, 6},  {79, 0, 0},
                                        {9, 100, 5},   {2, 100, 0}, {200, 100, 25}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        device = (struct writer_timing){0};
        for (unsigned n = 0; n < 10; n++)
            (void)write_after(cases[i][0], cases[i][1]);
        cr_assert_eq(device.patience_ms, cases[i][2], "case %zu", i);
    }
}

Test(writers, a_writer_that_waits_for_responses_is_not_delayed_even_after_a_pause)
{
    for (unsigned i = 0; i < 6; i++)
        cr_assert_eq(write_after(i % 2 * 60000, 100), 0);
}

Test(writers, the_rate_counts_the_patient_writes_of_all_workers)
{
    struct writers others = {0};

    writers_tick(&writers, now_us / 1000);
    for (uint32_t count = 0; count < 100; count += 33) {
        (void)write_after(1000, 100);
        (void)begin_write(100); /* It shares the commit of the first in any case. */
        for (uint32_t i = 0; i < count; i++)
            writers_begin(&others, &(struct writer_timing){.responded_ns = 1}, 100, now_us * 1000);
        writers_tick(&writers, now_us / 1000);
        cr_assert_eq(writers.patient_per_s, count + 1);
    }
}

/* A write without patience ends the wait early, before another patient one may have come. */
Test(writers, patience_is_suspended_only_if_no_write_at_all_comes_during_many_waits)
{
    writers.patient_per_s = 1000;
    for (unsigned i = 0; i < 2 * WRITERS_ALONE_MAX; i++) {
        cr_assert_eq(write_after(1000, 100), 100);
        writers_begin(&writers, &(struct writer_timing){0}, 100, now_us * 1000);
    }
    for (unsigned i = 0; i < WRITERS_ALONE_MAX; i++)
        cr_assert_eq(write_after(1000, 100), 100);
    cr_assert_eq(write_after(WRITERS_SUSPEND_MS - 1000, 100), 0);
    cr_assert_eq(write_after(1000, 100), 100);
}

/* ---- Clients over time --------------------------------------------------------------------- */

enum { CONNECTIONS_MAX = 200, ROUNDS = 2000 };

/* One thread, which uses its connections in turn and waits for each response. */
struct client {
    unsigned connections;
    bool has_schedule; /* It writes every `step_us`, and otherwise that long after a response. */
    uint64_t step_us, jitter_us, commit_us;
    bool is_alone; /* Otherwise many devices write to the node too. */
};

struct outcome {
    double waited;   /* The share of its writes that waited. */
    double slowdown; /* The time that it took, relative to that without waits. */
};

static struct outcome run_client(struct client client)
{
    static struct writer_timing connections[CONNECTIONS_MAX];
    uint64_t chance = seed_of_run("writers"), start_us = now_us, next_us = now_us, lost_us = 0;
    unsigned count = ROUNDS * client.connections, waits = 0;

    memset(connections, 0, sizeof connections);
    for (unsigned i = 0; i < count; i++) {
        struct writer_timing *writer = &connections[i % client.connections];
        uint64_t began_us = max_u64(now_us, next_us + seed_below(&chance, client.jitter_us + 1));
        struct block_pending pending = BLOCK_PENDING_NONE;

        writers_begin(&writers, writer, 100, began_us * 1000);
        writers_tick(&writers, began_us / 1000);
        if (!client.is_alone) {
            writers_begin(&writers, &(struct writer_timing){.responded_ns = 1}, 100,
                          (began_us + 1000000) * 1000);
            writers.patient_per_s = 5000;
        }
        block_due_add(&pending, 0, began_us / 1000 + writer->patience_ms, writer->patience_ms);
        now_us = max_u64(began_us, 1000 * block_due_ms(&pending,
                                                       &(struct block_expected){
                                                           .patient_per_s = writers.patient_per_s},
                                                       &(struct block_limits){0}));
        waits += now_us > began_us;
        lost_us += now_us - began_us;
        now_us += client.commit_us + seed_below(&chance, 200);
        writers_respond(&writers, writer, began_us * 1000, now_us * 1000, now_us / 1000);
        next_us = (client.has_schedule ? next_us : now_us) + client.step_us;
    }
    return (struct outcome){(double)waits / count,
                            (double)(now_us - start_us) / (double)(now_us - start_us - lost_us)};
}

Test(writers, a_device_on_a_fast_schedule_waits_unless_it_is_alone)
{
    cr_assert_gt(run_client((struct client){1, true, 32000, 0, COMMIT_US, false}).waited, 0.99);
    cr_assert_gt(run_client((struct client){1, true, 32000, 0, 4000, false}).waited, 0.99);
    cr_assert_gt(run_client((struct client){1, true, 32000, 15000, COMMIT_US, false}).waited, 0.95);
    cr_assert_gt(run_client((struct client){1, true, 10000, 500, 1000, false}).waited, 0.99);
    writers = (struct writers){.start_count = writers.start_count};
    cr_assert_eq(run_client((struct client){1, true, 10000, 500, 1000, true}).waited, 0);
}

Test(writers, waits_hardly_slow_down_a_client_that_sleeps_after_each_response)
{
    cr_assert_lt(run_client((struct client){1, false, 20000, 0, COMMIT_US, false}).slowdown, 1.1);
    cr_assert_lt(run_client((struct client){1, false, 5000, 10000, 4000, false}).slowdown, 1.1);
    cr_assert_lt(run_client((struct client){1, false, 6000, 100, COMMIT_US, false}).slowdown, 1.1);
    cr_assert_eq(run_client((struct client){1, false, 8000, 100, 9000, false}).waited, 0, "prompt");
    cr_assert_gt(run_client((struct client){1, false, 1000000, 0, COMMIT_US, false}).waited, 0.99,
                 "it does not miss a tenth");
}

Test(writers, waits_hardly_slow_down_a_client_that_uses_its_connections_in_turn)
{
    for (unsigned count = 2; count <= 64; count *= 2) {
        double slowdown = run_client((struct client){count, false, 50, 50, 700, false}).slowdown;

        /* It is up to 1.2 on average, and would be ten if every write waited. */
        cr_assert_lt(slowdown, 3, "%u connections beside devices: %f", count, slowdown);
    }
    for (unsigned count = 3; count <= CONNECTIONS_MAX; count *= 4) {
        double slowdown = run_client((struct client){count, false, 50, 50, 700, true}).slowdown;

        cr_assert_lt(slowdown, 1.1, "%u connections: %f", count, slowdown);
    }
}
