#include "node/write/ingest/writers.h"

#include <stdatomic.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum { US_PER_MS = 1000, PAUSE_PARTS = 8, PATIENCE_MS_MIN = 10 };

static _Atomic uint32_t node_count;

static uint32_t span_us(uint64_t from_ns, uint64_t to_ns)
{
    return (uint32_t)min_u64((to_ns - from_ns) / NS_PER_US, INT32_MAX);
}

/* Halves of the setting mostly end together with longer waits. */
static uint32_t halve_to(uint32_t wait_ms, uint32_t most_ms)
{
    while (wait_ms > most_ms)
        wait_ms /= 2;
    return most_ms >= PATIENCE_MS_MIN ? wait_ms : 0;
}

void writers_begin(struct writers *writers, struct writer_timing *writer, uint32_t delay_ms,
                   uint64_t now_ns)
{
    uint32_t pause_us = span_us(writer->responded_ns, now_ns);
    uint32_t shorter_ms = min_u32(pause_us, writer->pause_us - 1) / US_PER_MS;
    bool is_prompt = pause_us <= min_u32(writer->took_us, WRITERS_EXPECT_MS_MAX * US_PER_MS);

    writers_arrive(writers, writer);
    /* A device may send several messages at once. All have the patience of the first. */
    if (writer->responded_ns == 0) {
        writer->streak = 0;
        return;
    }
    writer->streak = is_prompt ? (uint16_t)min_u32(writer->streak + 1U, WRITERS_STREAK) : 0;
    writer->patience_ms = (uint16_t)halve_to(delay_ms, shorter_ms / PAUSE_PARTS);
    writer->pause_us = pause_us + 1;
    writer->responded_ns = 0;
    writers->patient += writer->patience_ms > 0;
}

void writers_respond(struct writers *writers, struct writer_timing *writer, uint64_t began_ns,
                     uint64_t now_ns, uint64_t now_ms)
{
    writer->responded_ns = now_ns;
    writer->took_us = span_us(began_ns, now_ns);
    if (writer->streak == WRITERS_STREAK)
        writers_expect(writers, writer, writer->took_us / US_PER_MS, now_ms);
}

void writers_arrive(struct writers *writers, struct writer_timing *writer)
{
    if (writer->round == writers->round && writers->expected > 0)
        writers->expected--;
    writer->round = 0;
}

void writers_expect(struct writers *writers, struct writer_timing *writer, uint64_t took_ms,
                    uint64_t now_ms)
{
    uint64_t wait_ms = min_u64(max_u64(took_ms, WRITERS_EXPECT_MS), WRITERS_EXPECT_MS_MAX);

    if (now_ms >= writers->until_ms) { /* Those that are still expected have stopped or left. */
        writers->expected = 0;
        writers->round = writers->round % UINT32_MAX + 1;
    }
    writers->expected += writer->round != writers->round;
    writers->until_ms = max_u64(writers->until_ms, now_ms + wait_ms);
    writer->round = writers->round;
}

void writers_tick(struct writers *writers, uint64_t now_ms)
{
    uint32_t count =
        atomic_fetch_add_explicit(&node_count, writers->patient, memory_order_relaxed) +
        writers->patient;
    uint64_t span_ms = now_ms - writers->start_ms;

    writers->patient = 0;
    if (span_ms < WRITERS_RATE_MS)
        return;
    writers->patient_per_s = (uint32_t)((uint64_t)(count - writers->start_count) * 1000 / span_ms);
    writers->start_count = count;
    writers->start_ms = now_ms;
}
