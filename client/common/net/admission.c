#include "client/common/net/admission.h"

enum {
    SPARE_PARTS = 16,
    SPARE_MAX = 128,
    HANDSHAKE_EXTRA = 2, /* A handshake in flight takes the memory of so many more connections. */
};

static uint64_t capacity; /* The TLS connections for which there is memory. */

void admission_set_memory(uint64_t bytes)
{
    capacity = bytes / ADMISSION_TLS_BYTES;
}

uint32_t admission_spare(uint32_t max)
{
    uint32_t spare = max <= 2 ? 0 : (max - 1) / SPARE_PARTS + 1;

    return spare < SPARE_MAX ? spare : SPARE_MAX;
}

struct admission admission_begin(uint32_t open, uint32_t max)
{
    uint64_t weight = open + (uint64_t)HANDSHAKE_EXTRA * conn_handshakes();

    return (struct admission){.is_full = open > max - 2 * admission_spare(max),
                              .lacks_memory = weight > max && weight > capacity};
}

static uint64_t limit_ms(const struct admission *sweep)
{
    if (sweep->is_full && sweep->seen >= ADMISSION_NEWEST)
        return ADMISSION_FULL_MS;
    return sweep->is_full || sweep->lacks_memory ? ADMISSION_HURRIED_MS : ADMISSION_MS;
}

bool admission_is_late(struct admission *sweep, const struct conn *conn, uint64_t age_ms)
{
    bool is_late =
        sweep->late < ADMISSION_CLOSES_MAX && age_ms > limit_ms(sweep) + conn_delay_ms(conn);

    sweep->seen++;
    sweep->late += is_late;
    return is_late;
}
