#include "node/write/ingest/writers.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "node/write/ingest/block_due.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"

enum {
    US_PER_MS = 1000,
    PAUSE_PARTS = 8,
    FAILURES_MAX = 2,
    KEPT_WRITES = 64, /* To leave a period after this many writes is no failure. */
    MEASURE_US_MAX = 60 * 1000 * US_PER_MS,
    /* A connection keeps to its period within this share of it, and with this much jitter. */
    TOLERANCE_PARTS = 16,
    JITTER_US = 32 * US_PER_MS,
    FAST_US = 250 * US_PER_MS, /* Slower connections are often irregular by themselves. */
};

/* The number of periods in a measurement, after so many failures in a row. */
static const uint16_t periods[FAILURES_MAX + 1] = {8, 128, 1024};

/* What the workers share. It only affects how long rows wait, so its updates may race. */
static struct {
    _Atomic uint32_t patient;   /* Writes with patience. It wraps. */
    _Atomic uint32_t writes;    /* All writes, while some have patience. It wraps. */
    _Atomic uint32_t alone;     /* Waits in a row during which no other write came. */
    _Atomic uint64_t resume_ns; /* No write has patience before this time. */
} shared;

static uint32_t span_us(uint64_t from_ns, uint64_t to_ns)
{
    return (uint32_t)min_u64((to_ns - from_ns) / NS_PER_US, INT32_MAX);
}

/* ---- Patience ------------------------------------------------------------------------------ */

/* A client that sleeps after each response, or uses its connections in turn, looks like a device on
 * a schedule until its writes wait. So the period is measured without waits, and they end as soon
 * as the connection departs from it. */
static void follow_period(struct writer_timing *writer, int64_t period_us)
{
    int64_t tolerance_us = writer->period_us / TOLERANCE_PARTS;

    writer->count = (uint16_t)min_u32(writer->count + 1U, UINT16_MAX);
    writer->sum_us += period_us;
    if (writer->keeps_period) {
        writer->sum_us -= writer->period_us;
        writer->sum_us -= min_i64(max_i64(writer->sum_us, -tolerance_us), tolerance_us);
        if (llabs(writer->sum_us) <= max_i64(JITTER_US, writer->period_us))
            return;
        /* Waits cannot have made it early. */
        if (writer->sum_us < 0 || writer->count > KEPT_WRITES)
            writer->failures = 0;
        else if (writer->failures < FAILURES_MAX)
            writer->failures++;
    } else {
        if (writer->count < periods[writer->failures] && writer->sum_us < MEASURE_US_MAX)
            return;
        writer->period_us = (uint32_t)min_i64(writer->sum_us / writer->count, MEASURE_US_MAX);
    }
    writer->keeps_period = !writer->keeps_period;
    writer->sum_us = writer->count = 0;
}

static uint32_t find_patience(const struct writer_timing *writer, uint32_t pause_us, bool is_prompt,
                              uint32_t delay_ms)
{
    uint32_t quiet_ms = min_u32(pause_us, writer->pause_us - 1) / US_PER_MS / PAUSE_PARTS;
    uint32_t scheduled_ms =
        min_u32((writer->period_us / US_PER_MS + 1) / 2, WRITERS_SCHEDULED_MS_MAX);
    uint32_t patience_ms = quiet_ms >= WRITERS_SCHEDULED_MS_MAX ? delay_ms : 0;
    /* Waiting makes a device look prompt, so a pause of a quarter of its period is then enough. */
    bool has_time = writer->patience_ms > 0 ? pause_us >= writer->period_us / 4
                                            : !is_prompt && writer->streak == 0;

    /* If a fast connection has left its period, waits may be the cause of its long pauses. */
    if (!writer->keeps_period && writer->period_us > 0 && writer->period_us < FAST_US)
        return 0;
    while (patience_ms > quiet_ms) /* Halves mostly end together with longer waits. */
        patience_ms /= 2;
    if (writer->keeps_period && has_time)
        patience_ms = max_u32(patience_ms, min_u32(scheduled_ms, delay_ms));
    return patience_ms >= BLOCK_DUE_PATIENCE_MS_MIN ? patience_ms : 0;
}

/* One thread with many connections has a high rate, but sends nothing while one of them waits. */
static void note_wait(const struct writer_timing *writer, uint64_t now_ns)
{
    if (atomic_load(&shared.writes) != writer->number)
        atomic_store(&shared.alone, 0);
    else if (atomic_fetch_add(&shared.alone, 1) % WRITERS_ALONE_MAX == WRITERS_ALONE_MAX - 1)
        atomic_store(&shared.resume_ns, now_ns + WRITERS_SUSPEND_MS * NS_PER_MS);
}

/* ---- Writes -------------------------------------------------------------------------------- */

void writers_begin(struct writers *writers, struct writer_timing *writer, uint32_t delay_ms,
                   uint64_t now_ns)
{
    uint32_t pause_us = span_us(writer->responded_ns, now_ns);
    bool is_prompt = pause_us <= min_u32(writer->took_us, WRITERS_EXPECT_MS_MAX * US_PER_MS);

    writers_arrive(writers, writer);
    if (writers->patient_per_s > 0)
        writer->number = atomic_fetch_add(&shared.writes, 1) + 1;
    /* A device may send several messages at once. All have the patience of the first. */
    if (writer->responded_ns == 0) {
        writer->streak = 0;
        return;
    }
    follow_period(writer, (int64_t)writer->took_us + pause_us);
    writer->patience_ms = (uint16_t)find_patience(
        writer, pause_us, is_prompt, now_ns >= atomic_load(&shared.resume_ns) ? delay_ms : 0);
    writer->streak = is_prompt && writer->patience_ms == 0
                         ? (uint8_t)min_u32(writer->streak + 1U, WRITERS_STREAK)
                         : 0;
    DCHECK(writer->patience_ms <= delay_ms);
    DCHECK(writer->patience_ms == 0 || writer->streak == 0);
    writer->pause_us = pause_us + 1;
    writer->responded_ns = 0;
    if (writer->patience_ms > 0)
        (void)atomic_fetch_add(&shared.patient, 1);
}

void writers_respond(struct writers *writers, struct writer_timing *writer, uint64_t began_ns,
                     uint64_t now_ns, uint64_t now_ms)
{
    if (writer->responded_ns == 0 &&
        block_due_may_wait(writer->patience_ms, writers->patient_per_s))
        note_wait(writer, now_ns);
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
    uint32_t count = atomic_load(&shared.patient);
    uint64_t span_ms = now_ms - writers->start_ms;

    if (span_ms < WRITERS_RATE_MS)
        return;
    writers->patient_per_s = (uint32_t)((uint64_t)(count - writers->start_count) * 1000 / span_ms);
    writers->start_count = count;
    writers->start_ms = now_ms;
}
