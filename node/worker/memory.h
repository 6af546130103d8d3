/*
 * memory.h - how much of its budgets (node/settings/budget.h) the process uses.
 *
 * Most budgets are kept by their owners, which are made with a size. Those that all workers share
 * are counted here: frames, ingest, answers, aggregates; and under heads, all entries of shards.
 *
 * SHORT    Budgets do not see everything, so memory_watch.h measures the process. While it is near
 *          its limit nothing fits, until seals and clients have given memory back.
 * SITE     Every replica holds what a leader admits until the leader orders a seal. So nodes tell
 *          each other their limits, and leaders go by the lowest of a data node
 *          that is not dead.
 * RACES    Asking and counting are two steps: each thread may exceed a budget by one piece.
 * Owner    There is one for the process. Until memory_open() it has no limit.
 * Thread   Any. The atomics are relaxed, since they publish nothing else.
 */
#ifndef NODE_WORKER_MEMORY_H
#define NODE_WORKER_MEMORY_H

#include <stdbool.h>

#include "node/settings/budget.h"
#include "storage/base/buf.h"
#include "storage/base/err.h"

/* Frames, writes and answers of up to so many bytes pass where others wait: large ones must not
 * lock out the small. */
enum { MEMORY_SMALL = 16 * 1024 };

/** Set memory.limit, before other threads run. */
void memory_open(uint64_t limit);
uint64_t memory_limit(void);
/** The bytes of a budget of this process. */
uint64_t memory_budget(enum budget budget);

uint64_t memory_used(enum budget budget);
/** Whether a budget has room for `more` bytes, and memory is not short. */
bool memory_fits(enum budget budget, uint64_t more);
/** Whether a budget has room for `more` bytes, even if memory is short. */
bool memory_has_room(enum budget budget, uint64_t more);
/** Leave `bytes` that are in use out of these two checks, instead of what was left out before. */
void memory_exempt(enum budget budget, uint64_t bytes);
/** A holder has `bytes` of a budget now. *counted is its own: what it had before, at first 0. */
void memory_hold(enum budget budget, uint64_t *counted, uint64_t bytes);
/** Count a buf until it is freed: buf_charge(). */
void memory_charge(enum budget budget, struct buf *buf);
/** Count a refusal. Returns ERR_BUSY, whose detail names the budget, or that memory is short. */
enum err memory_refuse(enum budget budget);
/** Whether somebody found no room in a budget during the last seconds. */
bool memory_is_wanted(enum budget budget);

/** How near the process is to its limit. While memory is ample, caches may exceed their budgets. */
enum memory_pressure { MEMORY_AMPLE, MEMORY_TIGHT, MEMORY_SHORT };

void memory_set_pressure(enum memory_pressure pressure);
enum memory_pressure memory_pressure(void);
bool memory_is_short(void);
/** ERR_UNAVAILABLE if memory has been short for so long that the node is no longer ready. */
MUST_CHECK enum err memory_check_ready(void);

/** Set the lowest limit that a peer has reported; UINT64_MAX: none has. */
void memory_set_peer_limit(uint64_t limit);
/** The lowest limit of all nodes that are known. */
uint64_t memory_site_limit(void);

#endif
