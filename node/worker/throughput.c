#include "node/worker/throughput.h"

#include "storage/base/integers.h"

enum {
    /* A quicker response mostly measures a round trip and a sync, and so does a smaller block. */
    SLOW_MS = 250,
    SLOW_BYTES = 4096,
    BLOCKS_PER_WINDOW = 4,
    /* Rows are measured before they are encoded, when numbers take ten times their final size. A
     * quick shard gets the benefit of the doubt: even text then takes only about a second. */
    QUICK_MS = 100,
    QUICK_FACTOR = 8,
    BLOCK_BYTES_MIN = 2048,
    BACKLOG_PARTS = 32,    /* A block may be this part of those that wait before it. */
    EXTRAPOLATION_MAX = 8, /* A response says nothing about a block that is much larger. */
};

static bool is_overloaded(const struct throughput *throughput, uint64_t now_ms)
{
    return now_ms < throughput->overloaded_until_ms;
}

static uint64_t window_of(const struct throughput *throughput, uint64_t now_ms)
{
    if (is_overloaded(throughput, now_ms))
        return throughput->window;
    return max_u64(now_ms < throughput->window_ms + THROUGHPUT_VALID_MS ? throughput->window : 0,
                   THROUGHPUT_FIRST_BYTES);
}

/* The time that a full window should take. Raft's heartbeats wait behind it, so it is short. */
static uint64_t target_ms(const struct throughput *throughput)
{
    return min_u64(2 * throughput->base_ms + THROUGHPUT_BACKLOG_MS, THROUGHPUT_TARGET_MS_MAX);
}

static void resize_window(struct throughput *throughput, uint64_t bytes, uint64_t took_ms,
                          uint64_t now_ms)
{
    uint64_t before = window_of(throughput, now_ms);
    uint64_t window =
        min_u64(bytes * target_ms(throughput) / took_ms, bytes * THROUGHPUT_GROWTH_MAX);
    bool shrinks = took_ms > target_ms(throughput) && bytes >= SLOW_BYTES;

    if (shrinks || window >= before / 2) {
        throughput->window = shrinks ? window : max_u64(window, before);
        throughput->window_ms = now_ms;
    }
}

void throughput_note(struct throughput *throughput, struct throughput_mark mark, uint64_t bytes,
                     uint64_t now_ms)
{
    struct throughput_sample *samples = throughput->samples;
    uint64_t took_ms = max_u64(now_ms - mark.sent_ms, 1);
    bool is_slow, was_full;

    throughput->done_bytes += bytes;
    bytes = throughput->done_bytes - mark.done_bytes; /* It has waited for those before it. */
    is_slow = took_ms >= SLOW_MS && bytes >= SLOW_BYTES;
    was_full = bytes >= window_of(throughput, now_ms) / 2;
    throughput->base_ms = mark.is_alone ? took_ms : min_u64(throughput->base_ms, took_ms);
    throughput->bytes_per_s =
        max_u64(bytes * 1000 / took_ms, is_slow ? 1 : throughput->bytes_per_s);
    resize_window(throughput, bytes, took_ms, now_ms);
    /* One stall delays all blocks that are in flight, so those count as one response. */
    if (now_ms > throughput->sampled_ms + TIME_LIMIT_REQUEST_MS + took_ms)
        samples[1] = (struct throughput_sample){0};
    else if (now_ms >= throughput->sampled_ms + SLOW_MS / 4 ||
             mark.sent_ms >= throughput->sampled_ms)
        samples[1] = samples[0];
    samples[0] = (struct throughput_sample){bytes, is_slow ? bytes * 1000 / took_ms : 0, took_ms};
    throughput->sampled_ms = now_ms;
    if (was_full && samples[0].bytes_per_s != 0 && samples[1].bytes_per_s != 0 &&
        min_u64(samples[0].took_ms, samples[1].took_ms) >= target_ms(throughput) / 2)
        throughput->overloaded_until_ms = now_ms + THROUGHPUT_VALID_MS / 2;
}

uint64_t throughput_block_bytes(const struct throughput *throughput, uint64_t queued,
                                uint64_t now_ms)
{
    uint64_t share = window_of(throughput, now_ms) / BLOCKS_PER_WINDOW;

    if (is_overloaded(throughput, now_ms))
        return max_u64(share, BLOCK_BYTES_MIN);
    if (share > THROUGHPUT_FIRST_BYTES && throughput->samples[0].took_ms < QUICK_MS)
        share *= QUICK_FACTOR;
    return max_u64(max_u64(share, THROUGHPUT_FIRST_BYTES), queued / BACKLOG_PARTS);
}

static bool is_too_late(const struct throughput *throughput, uint64_t bytes, uint64_t deadline_ms,
                        uint64_t now_ms)
{
    const struct throughput_sample *samples = throughput->samples;
    uint64_t takes_ms;

    if (samples[0].bytes_per_s == 0 || samples[1].bytes_per_s == 0 ||
        now_ms > throughput->sampled_ms + TIME_LIMIT_REQUEST_MS ||
        (bytes > EXTRAPOLATION_MAX * samples[0].bytes && !is_overloaded(throughput, now_ms)))
        return false;
    takes_ms = bytes * 1000 / max_u64(samples[0].bytes_per_s, samples[1].bytes_per_s);
    return now_ms + takes_ms + takes_ms / 4 >= deadline_ms;
}

enum throughput_verdict throughput_check(struct throughput *throughput, uint64_t in_flight,
                                         uint64_t bytes, uint64_t deadline_ms, uint64_t now_ms)
{
    /* The last block may exceed the window. Rounding down would idle a link with large blocks. */
    if (in_flight > 0 && in_flight >= window_of(throughput, now_ms))
        return THROUGHPUT_WAIT;
    if (!is_too_late(throughput, in_flight + bytes, deadline_ms, now_ms))
        return THROUGHPUT_SEND;
    throughput->window = throughput->bytes_per_s * target_ms(throughput) / 1000;
    throughput->overloaded_until_ms = now_ms + THROUGHPUT_VALID_MS / 2;
    return THROUGHPUT_TOO_LATE;
}

uint64_t throughput_queue_ms(const struct throughput *throughput, uint64_t queued,
                             struct throughput_backlog *backlog, uint64_t now_ms)
{
    uint64_t queue_ms, end_ms;

    if (!is_overloaded(throughput, now_ms))
        return 0;
    queue_ms = queued * 1000 / throughput->bytes_per_s;
    /* What has not been stored by the deadline has failed, and has freed its memory too. */
    end_ms = now_ms + min_u64(queue_ms, TIME_LIMIT_REQUEST_MS);
    /* A race may keep the shorter of two backlogs, until the next write. */
    if (end_ms > atomic_load_explicit(&backlog->end_ms, memory_order_relaxed))
        atomic_store_explicit(&backlog->end_ms, end_ms, memory_order_relaxed);
    return queue_ms;
}

/* A retry should come before the queue is empty, or the link would be idle. */
uint32_t throughput_retry_ms(uint64_t queue_ms)
{
    return (uint32_t)min_u64(max_u64(queue_ms / 2, SLOW_MS), TIME_LIMIT_REQUEST_MS);
}

uint32_t throughput_backlog_retry_ms(const struct throughput_backlog *backlog, uint64_t now_ms)
{
    uint64_t end_ms = atomic_load_explicit(&backlog->end_ms, memory_order_relaxed);

    return end_ms > now_ms ? throughput_retry_ms(end_ms - now_ms) : 0;
}

uint64_t throughput_kb_per_s(const struct throughput *throughput)
{
    return throughput->bytes_per_s / 1000 + 1;
}
