#include "client/common/protocol/write_deadline.h"

#include "storage/base/integers.h"
#include "storage/base/rand.h"

/* By default, chrony slews a clock by at most a twelfth, and ntpd by far less. */
enum { DRIFT_PARTS = 10 };
/* Both clocks are read in whole milliseconds. */
enum { ROUNDING_MS = 2 };

void write_deadline_learn(struct write_deadline *deadline, struct leader_time reading,
                          uint64_t now_ms)
{
    if (reading.clock != 0)
        *deadline = (struct write_deadline){reading, now_ms};
}

uint64_t write_deadline_before(const struct write_deadline *deadline, uint64_t at_ms)
{
    uint64_t from_ms = deadline->heard_ms + ROUNDING_MS, span_ms;

    if (at_ms >= from_ms) {
        span_ms = at_ms - from_ms;
        return deadline->reading.ms + span_ms - span_ms / DRIFT_PARTS;
    }
    span_ms = from_ms - at_ms;
    return deadline->reading.ms - min_u64(span_ms + span_ms / DRIFT_PARTS, deadline->reading.ms);
}

void write_deadline_set(const struct write_deadline *deadline, uint64_t until_ms,
                        struct entry_header *header)
{
    header->clock =
        deadline->reading.clock != 0 ? deadline->reading.clock : WRITE_DEADLINE_UNKNOWN_CLOCK;
    header->deadline_ms = write_deadline_before(deadline, until_ms);
}

uint64_t write_deadline_new_clock(void)
{
    uint64_t clock = 0;

    while (clock <= WRITE_DEADLINE_UNKNOWN_CLOCK)
        rand_entropy(&clock, sizeof clock);
    return clock;
}

bool write_deadline_allows(const struct entry_header *header, struct leader_time now)
{
    return header->clock == 0 || (header->clock == now.clock && now.ms < header->deadline_ms);
}
