/*
 * memory.h - how much of its memory budgets (node/settings/budget.h) the process uses.
 *
 * Most budgets are enforced by their owners, which are created with a fixed size. This module
 * counts the budgets that all workers share: frames, ingest, responses, aggregates, and heads,
 * which includes all log entries of shards.
 *
 * SHORT    The budgets do not cover every allocation, so memory_watch.h measures the process. While
 *          it is near its limit, memory is *short* and nothing fits, until seals and clients have
 *          freed some.
 * SHRINK   Many connections lower what is *available* of the limit, and so the budgets. Limits on
 *          what is stored, such as series, names and the size of a write, follow only the limit
 *          itself.
 * SITE     Every replica holds what a leader admits until that leader proposes a seal. Nodes
 *          therefore report their limits to each other, and leaders use the lowest limit of any
 *          data node that is not dead.
 * RACES    Checking and counting are separate steps, so each thread may exceed a budget by one
 *          allocation.
 * Owner    There is one for the process. Until memory_open() it has no limit.
 * Thread   Any. The atomics are relaxed, since they publish nothing else.
 */
#ifndef NODE_WORKER_MEMORY_H
#define NODE_WORKER_MEMORY_H

#include <stdbool.h>

#include "node/settings/budget.h"
#include "storage/base/buf.h"
#include "storage/base/err.h"

/* Frames, writes and responses of up to this many bytes are admitted while larger ones wait, so
 * that large ones cannot starve them. */
enum { MEMORY_SMALL = 16 * 1024 };

/** Set memory.limit, before other threads run. */
void memory_open(uint64_t limit);
uint64_t memory_limit(void);
/** Set what the connections leave of the limit; see budget_available(). */
void memory_set_available(uint64_t bytes);
uint64_t memory_available(void);
/** The present size of one of this process's budgets, in bytes. */
uint64_t memory_budget(enum budget budget);

uint64_t memory_used(enum budget budget);
/** Whether `more` bytes fit into a budget, and memory is not short. */
bool memory_fits(enum budget budget, uint64_t more);
/** Whether `more` bytes fit into a budget, even if memory is short. */
bool memory_has_space(enum budget budget, uint64_t more);
/** Exclude `bytes` that are in use from those two checks. This replaces the previous exemption. */
void memory_exempt(enum budget budget, uint64_t bytes);
/** Set the amount that one holder uses of a budget. The holder keeps its previous amount in
 * *counted, which starts at 0. */
void memory_hold(enum budget budget, uint64_t *counted, uint64_t bytes);
/** Count a buf in a budget until it is freed; see buf_charge(). */
void memory_charge(enum budget budget, struct buf *buf);
/** Count a rejection, and return ERR_BUSY. The detail names the budget, or says that memory is
 * short. */
enum err memory_refuse(enum budget budget);
/** Whether a request did not fit into a budget in the last few seconds. */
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
/** The lowest memory limit among this node and its peers. */
uint64_t memory_site_limit(void);
/** The same two for the available memory. */
void memory_set_peer_available(uint64_t bytes);
uint64_t memory_site_available(void);

#endif
