#include "node/write/ingest/quiet_writers.h"

#include <stdatomic.h>

#include "storage/base/integers.h"

static _Atomic uint32_t node_writes;

uint32_t quiet_writers_begin(struct quiet_writers *writers, struct quiet_writer *writer,
                             uint32_t delay_ms, uint64_t now_ms)
{
    /* A device may send several messages at once. All have the patience of the first. */
    if (writer->responded_ms != 0) {
        uint32_t last_ms = writer->silence_ms != 0 ? writer->silence_ms - 1 : UINT32_MAX;
        uint32_t silence_ms = (uint32_t)min_u64(now_ms - writer->responded_ms, UINT32_MAX - 1);

        writer->patience_ms = (uint32_t)min_u64(silence_ms, last_ms) / QUIET_WRITERS_SILENCE_PARTS;
        writer->silence_ms = silence_ms + 1;
        writer->responded_ms = 0;
        writers->writes += writer->patience_ms >= QUIET_WRITERS_DELAY_MS_MIN;
    }
    if (writer->patience_ms < QUIET_WRITERS_DELAY_MS_MIN || !writers->are_many)
        return 0;
    while (delay_ms > writer->patience_ms) /* Halves mostly end together with longer waits. */
        delay_ms /= 2;
    return delay_ms;
}

void quiet_writers_tick(struct quiet_writers *writers, uint64_t now_ms)
{
    uint32_t count =
        atomic_fetch_add_explicit(&node_writes, writers->writes, memory_order_relaxed) +
        writers->writes;
    uint64_t period_ms = now_ms - writers->start_ms;

    writers->writes = 0;
    if (period_ms < QUIET_WRITERS_PERIOD_MS)
        return;
    writers->are_many =
        (uint64_t)(count - writers->node_start) * 1000 > QUIET_WRITERS_PER_S * period_ms;
    writers->node_start = count;
    writers->start_ms = now_ms;
}
