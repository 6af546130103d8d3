#include "replication/link/link_rate.h"

#include "storage/base/check.h"

void link_rate_add(struct link_rate *rate, uint64_t backlog_ms, uint64_t bytes, uint64_t now_ms)
{
    CHECK(now_ms >= rate->last_ms);
    if (rate->last_ms < backlog_ms || now_ms > rate->last_ms + LINK_RATE_PAUSE_MS_MAX) {
        rate->first_ms = rate->last_ms = now_ms;
        rate->bytes = 0;
        return;
    }
    rate->bytes += bytes;
    rate->last_ms = now_ms;
    if (now_ms < rate->first_ms + LINK_RATE_SAMPLE_MS)
        return;
    rate->bytes_per_s = rate->bytes * 1000 / (now_ms - rate->first_ms);
    rate->measured_ms = rate->first_ms = now_ms;
    rate->bytes = 0;
}

uint64_t link_rate_takes_ms(const struct link_rate *rate, uint64_t bytes, uint64_t now_ms)
{
    if (rate->bytes_per_s == 0 || now_ms > rate->measured_ms + LINK_RATE_VALID_MS)
        return 0;
    return bytes * 1000 / rate->bytes_per_s;
}
