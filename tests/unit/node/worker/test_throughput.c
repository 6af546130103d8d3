/*
 * What a sender learns from the responses of its shard, in simulated time.
 */
#include <criterion/criterion.h>

#include "node/worker/throughput.h"
#include "storage/base/integers.h"
#include "tests/support/seed.h"

enum { FIRST = THROUGHPUT_FIRST_BYTES };

static struct throughput throughput;
static struct throughput_backlog backlog;
static uint64_t now_ms = 1000;

static void store(uint64_t bytes, uint64_t took_ms)
{
    struct throughput_mark mark = throughput_mark(&throughput, 0, now_ms);

    now_ms += took_ms;
    throughput_note(&throughput, mark, bytes, now_ms);
}

static enum throughput_verdict verdict(uint64_t in_flight, uint64_t bytes, uint64_t left_ms)
{
    return throughput_check(&throughput, in_flight, bytes, now_ms + left_ms, now_ms);
}

static bool has_window(uint64_t bytes)
{
    return verdict(bytes - 1, bytes, UINT32_MAX) == THROUGHPUT_SEND &&
           verdict(bytes, 1, UINT32_MAX) == THROUGHPUT_WAIT;
}

Test(throughput, an_unknown_shard_gets_a_small_window_and_blocks_that_grow_with_the_backlog)
{
    cr_assert(has_window(FIRST));
    cr_assert_eq(verdict(0, UINT32_MAX, 1), THROUGHPUT_SEND);
    cr_assert_eq(throughput_block_bytes(&throughput, 0, now_ms), FIRST);
    cr_assert_eq(throughput_block_bytes(&throughput, 32000000, now_ms), 1000000);
    cr_assert_eq(throughput_queue_ms(&throughput, UINT32_MAX, &backlog, now_ms), 0);
}

Test(throughput, a_quick_response_widens_the_window_by_a_limited_factor_and_for_a_limited_time)
{
    store(FIRST, 1);
    cr_assert(has_window((uint64_t)FIRST * THROUGHPUT_GROWTH_MAX));
    store(100, 100); /* A small block measures only the round trip. */
    cr_assert(has_window((uint64_t)FIRST * THROUGHPUT_GROWTH_MAX));
    now_ms += THROUGHPUT_VALID_MS;
    cr_assert(has_window(FIRST));
}

Test(throughput, a_slow_response_sets_the_window_to_what_takes_the_target_time)
{
    struct throughput_mark mark;

    store(1000000, 50);
    mark = throughput_mark(&throughput, 1, now_ms);
    now_ms += 2 * (2 * 50 + THROUGHPUT_BACKLOG_MS);
    throughput_note(&throughput, mark, 1000000, now_ms);
    cr_assert(has_window(500000));
}

Test(throughput, a_long_round_trip_does_not_narrow_the_window)
{
    store(FIRST, 1000);
    cr_assert(has_window((uint64_t)FIRST * (2 * 1000 + THROUGHPUT_BACKLOG_MS) / 1000));
}

Test(throughput, one_stall_is_no_overload_however_many_blocks_it_delays)
{
    struct throughput_mark mark;

    store(1000, 1);
    mark = throughput_mark(&throughput, 0, now_ms);
    now_ms += 8000;
    for (int i = 0; i < 4; i++)
        throughput_note(&throughput, mark, FIRST, now_ms++);
    cr_assert_eq(verdict(0, FIRST, 1), THROUGHPUT_SEND);
    cr_assert_eq(throughput_queue_ms(&throughput, UINT32_MAX, &backlog, now_ms), 0);
}

Test(throughput, after_two_slow_responses_a_block_that_cannot_arrive_in_time_is_not_sent)
{
    store(10000, 1000);
    cr_assert_eq(verdict(0, 40000, 4000), THROUGHPUT_SEND);
    store(10000, 1000);
    cr_assert_eq(verdict(0, 40000, 6000), THROUGHPUT_SEND);
    cr_assert_eq(throughput_queue_ms(&throughput, 50000, &backlog, now_ms), 0);
    cr_assert_eq(verdict(0, 40000, 4000), THROUGHPUT_TOO_LATE);
    cr_assert_eq(throughput_queue_ms(&throughput, 50000, &backlog, now_ms), 5000);
    cr_assert_lt(throughput_block_bytes(&throughput, 50000, now_ms), 10000);
}

Test(throughput, a_quick_shard_gets_blocks_whose_rows_take_more_than_its_window_in_memory)
{
    store(10000, 10);
    cr_assert_gt(throughput_block_bytes(&throughput, 0, now_ms), throughput.window);
    store(10000, 200);
    cr_assert_lt(throughput_block_bytes(&throughput, 0, now_ms), throughput.window);
}

Test(throughput, a_write_without_memory_waits_for_half_of_the_longest_backlog)
{
    cr_assert_eq(throughput_backlog_retry_ms(&backlog, now_ms), 0);
    store(FIRST, 4000);
    store(FIRST, 4000);
    cr_assert_eq(throughput_queue_ms(&throughput, 2 * (uint64_t)FIRST, &backlog, now_ms), 8000);
    cr_assert_eq(throughput_queue_ms(&throughput, FIRST, &backlog, now_ms), 4000);
    cr_assert_eq(throughput_backlog_retry_ms(&backlog, now_ms), 4000);
    cr_assert_eq(throughput_backlog_retry_ms(&backlog, now_ms + 6000), 1000);
    cr_assert_eq(throughput_backlog_retry_ms(&backlog, now_ms + 8000), 0);
    cr_assert_gt(throughput_queue_ms(&throughput, UINT32_MAX, &backlog, now_ms), 60000);
    cr_assert_eq(throughput_backlog_retry_ms(&backlog, now_ms), TIME_LIMIT_REQUEST_MS / 2);
}

Test(throughput, an_overload_ends_with_a_quick_response_or_with_time)
{
    store(FIRST, 4000);
    store(FIRST, 4000);
    cr_assert_gt(throughput_queue_ms(&throughput, FIRST, &backlog, now_ms),
                 THROUGHPUT_TARGET_MS_MAX);
    cr_assert_eq(throughput_queue_ms(&throughput, FIRST, &backlog, now_ms + THROUGHPUT_VALID_MS),
                 0);
    cr_assert_eq(verdict(0, FIRST, 1000), THROUGHPUT_TOO_LATE);
    store(FIRST, 1);
    cr_assert_eq(verdict(0, FIRST, 1000), THROUGHPUT_SEND);
    cr_assert_lt(throughput_queue_ms(&throughput, FIRST, &backlog, now_ms), 100);
}

/* ---- A link that carries one block after the other ----------------------------------------- */

enum { BLOCKS_MAX = 1 << 16, BLOCKS_IN_FLIGHT = 4, STEP_MS = 10, WARM_MS = 60000, RUN_MS = 180000 };

static struct block {
    uint64_t bytes, deadline_ms, arrives_ms;
    struct throughput_mark mark;
} blocks[BLOCKS_MAX];

struct link {
    uint64_t bytes_per_s, free_ms;
    uint32_t done, sent, cut; /* Counts of blocks. The one at `cut` is being filled. */
    uint64_t queued, in_flight, in_time;
};

static void offer(struct link *link, uint64_t bytes)
{
    struct block *block = &blocks[link->cut];

    if (throughput_queue_ms(&throughput, link->queued, &backlog, now_ms) > TIME_LIMIT_QUEUE_MS)
        return;
    if (block->bytes == 0)
        block->deadline_ms = now_ms + TIME_LIMIT_REQUEST_MS;
    block->bytes += bytes;
    link->queued += bytes;
}

/* As a block sender does, when the block is full or nothing else waits. */
static void cut(struct link *link)
{
    uint64_t bytes = blocks[link->cut].bytes;

    if ((bytes > 0 && link->sent == link->cut && link->sent - link->done < BLOCKS_IN_FLIGHT) ||
        bytes >= throughput_block_bytes(&throughput, link->queued - bytes, now_ms)) {
        cr_assert_lt(++link->cut, BLOCKS_MAX);
        blocks[link->cut] = (struct block){0};
    }
}

static void carry(struct link *link)
{
    for (; link->done < link->sent && blocks[link->done].arrives_ms <= now_ms; link->done++) {
        struct block *block = &blocks[link->done];

        if (block->bytes > 0)
            throughput_note(&throughput, block->mark, block->bytes, now_ms);
        link->queued -= block->bytes;
        link->in_flight -= block->bytes;
        link->in_time += now_ms < block->deadline_ms ? block->bytes : 0;
    }
    for (; link->sent < link->cut && link->sent - link->done < BLOCKS_IN_FLIGHT; link->sent++) {
        struct block *block = &blocks[link->sent];
        enum throughput_verdict next = throughput_check(&throughput, link->in_flight, block->bytes,
                                                        block->deadline_ms, now_ms);

        if (next == THROUGHPUT_WAIT)
            break;
        if (next == THROUGHPUT_TOO_LATE || now_ms >= block->deadline_ms) {
            link->queued -= block->bytes;
            block->bytes = 0;
        }
        link->free_ms = max_u64(link->free_ms, now_ms) + block->bytes * 1000 / link->bytes_per_s;
        link->in_flight += block->bytes;
        block->arrives_ms = link->free_ms;
        block->mark = throughput_mark(&throughput, link->in_flight - block->bytes, now_ms);
    }
}

Test(throughput, an_overloaded_link_delivers_most_of_what_it_can_carry_in_time)
{
    uint64_t seed = seed_of_run("throughput");

    for (int round = 0; round < 24; round++) {
        struct link link = {.bytes_per_s = (8000 + seed_below(&seed, 8000)) << round % 12};
        uint64_t load = round < 12 ? 3 : 10;

        throughput = (struct throughput){0};
        blocks[0] = (struct block){0};
        for (uint64_t ms = 0; ms < WARM_MS + RUN_MS; ms += STEP_MS, now_ms += STEP_MS) {
            link.in_time = ms == WARM_MS ? 0 : link.in_time;
            offer(&link, 1 + seed_below(&seed, 2 * load * link.bytes_per_s * STEP_MS / 1000));
            cut(&link);
            carry(&link);
        }
        cr_assert_geq(link.in_time * 1000 / RUN_MS, link.bytes_per_s * 8 / 10,
                      "%u of %u bytes a second, at a load of %u",
                      (unsigned)(link.in_time * 1000 / RUN_MS), (unsigned)link.bytes_per_s,
                      (unsigned)load);
    }
}
