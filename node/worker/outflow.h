/*
 * outflow.h - how fast waiting writes are stored, and so, when a refused writer should come back.
 *
 *     time to wait = bytes that wait / bytes a second that were stored lately
 *
 * The rate is measured only during a jam: at other times it tells what writers send, not what the
 * node can take. A jam that has just begun tells little, so nobody waits longer than it has lasted.
 *
 * Thread   outflow_tick(): one. The others: any. The atomics publish nothing else.
 */
#ifndef NODE_WORKER_OUTFLOW_H
#define NODE_WORKER_OUTFLOW_H

#include <stdatomic.h>
#include <stdint.h>

enum { OUTFLOW_WAIT_MS_MAX = 30000 };

/** A zeroed one has no jam. */
struct outflow {
    _Atomic uint64_t stored;  /* Bytes since the last tick. */
    _Atomic uint32_t wait_ms; /* As of the last tick. */
    uint64_t jam_ms;          /* When the jam began; 0: there is none. */
    uint64_t tick_ms;         /* When the last tick was. */
    uint64_t bytes, span_ms;  /* Stored during the jam, and in what time. Both fade alike. */
};

/** A write of this size was stored. */
void outflow_add(struct outflow *outflow, uint64_t bytes);
/** Every 100 ms. There is a jam while more than `jam_bytes` wait. */
void outflow_tick(struct outflow *outflow, uint64_t waiting, uint64_t jam_bytes, uint64_t now_ms);
/** The time to wait, from `least_ms` to `most_ms`. */
uint32_t outflow_wait_ms(const struct outflow *outflow, uint32_t least_ms, uint32_t most_ms);

#endif
