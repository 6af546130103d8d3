#include "client/common/protocol/write_deadline.h"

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

void write_deadline_set(const struct write_deadline *deadline, uint64_t until_ms,
                        struct entry_header *header)
{
    uint64_t from_ms = deadline->heard_ms + ROUNDING_MS;
    uint64_t span_ms = until_ms > from_ms ? until_ms - from_ms : 0;

    header->clock =
        deadline->reading.clock != 0 ? deadline->reading.clock : WRITE_DEADLINE_UNKNOWN_CLOCK;
    header->deadline_ms = deadline->reading.ms + span_ms - span_ms / DRIFT_PARTS;
}

bool write_deadline_allows(const struct entry_header *header, struct leader_time now)
{
    return header->clock == 0 || (header->clock == now.clock && now.ms < header->deadline_ms);
}
