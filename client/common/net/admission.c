#include "client/common/net/admission.h"

#include "client/common/net/tls_loop.h"
#include "storage/base/integers.h"

enum {
    SPARE_PARTS = 16,
    SPARE_MAX = 128,
    HANDSHAKES_MIN = 64,
    HANDSHAKE_PARTS = 16, /* A full node still allows handshakes for this fraction. */
    HANDSHAKE_EXTRA = 2,  /* A handshake in flight takes the memory of so many more connections. */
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

uint64_t admission_weight(uint32_t open)
{
    return open + (uint64_t)HANDSHAKE_EXTRA * tls_loop_handshakes();
}

uint32_t admission_handshakes_max(uint32_t open)
{
    uint64_t fitting = (capacity - min_u64(capacity, open)) / HANDSHAKE_EXTRA + 1;
    uint64_t least = max_u64(capacity / HANDSHAKE_PARTS, HANDSHAKES_MIN);

    return (uint32_t)min_u64(max_u64(fitting, least), UINT32_MAX);
}

struct admission admission_begin(uint32_t open, uint32_t max)
{
    uint64_t weight = admission_weight(open);

    return (struct admission){.is_full = open > max - 2 * admission_spare(max),
                              .lacks_memory = weight > max && weight > capacity};
}

/* The handshakes that have waited in the queue are among the oldest when they begin. */
static uint64_t limit_ms(const struct admission *sweep, bool has_waited)
{
    if (sweep->is_full && sweep->seen >= ADMISSION_NEWEST && !has_waited)
        return ADMISSION_FULL_MS;
    return sweep->is_full || sweep->lacks_memory ? ADMISSION_HURRIED_MS : ADMISSION_MS;
}

bool admission_is_late(struct admission *sweep, const struct conn *conn, uint64_t age_ms)
{
    uint64_t delay_ms = conn_delay_ms(conn);
    bool is_late = age_ms > limit_ms(sweep, delay_ms > 0) + delay_ms;

    sweep->seen++;
    return is_late;
}
