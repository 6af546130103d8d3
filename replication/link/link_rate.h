/*
 * link_rate.h - measures how fast bulk data leaves for a link that is full.
 *
 * Only a backlog that has moved steadily for LINK_RATE_SAMPLE_MS counts, so a stall of the link or
 * of the peer does not pass for a low rate. A rate is forgotten after LINK_RATE_VALID_MS.
 *
 * Thread   One at a time. A zeroed struct knows nothing. Nothing here fails or reads a clock.
 */
#ifndef REPLICATION_LINK_LINK_RATE_H
#define REPLICATION_LINK_LINK_RATE_H

#include <stdint.h>

enum { LINK_RATE_SAMPLE_MS = 2000, LINK_RATE_PAUSE_MS_MAX = 1500, LINK_RATE_VALID_MS = 5000 };

struct link_rate {
    uint64_t first_ms, last_ms, bytes; /* The current sample, without the bytes at `first_ms`. */
    uint64_t bytes_per_s, measured_ms;
};

/** Count bytes that leave from a backlog which began at `backlog_ms`. */
void link_rate_add(struct link_rate *rate, uint64_t backlog_ms, uint64_t bytes, uint64_t now_ms);
/** The time for so many bytes; 0: the rate is not known. */
uint64_t link_rate_takes_ms(const struct link_rate *rate, uint64_t bytes, uint64_t now_ms);

#endif
