/*
 * segment_cache.h - bounds what open segments take of the process: descriptors and directories.
 *
 *     empty place --put--> held --last release--> idle --least recently used--> dropped, and
 *                           ^------- hold ---------'                            its place is empty
 *
 * A segment has one *place* for each kind. Whoever finds it empty opens the file or reads the
 * directory, without a lock, and puts the result there.
 *
 * LIMITS    All items of a kind weigh no more than its limit, or none of them is idle. A file is
 *           held for one read and a directory by a cursor, so what is held depends on the number of
 *           threads, not on the number of segments.
 * Thread    Any. There is one cache, since the limits are those of the process. Its lock is never
 *           held during a call to the disk.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_CACHE_H
#define STORAGE_SEGMENT_SEGMENT_CACHE_H

#include <stdbool.h>
#include <stdint.h>

enum segment_cache_kind {
    SEGMENT_CACHE_FILES,       /* Each weighs 1. The limit is 256 at first. */
    SEGMENT_CACHE_DIRECTORIES, /* Each weighs its bytes. The limit is 32 MiB at first. */
    SEGMENT_CACHE_KINDS
};

/** Set a limit, and drop what is idle above it. */
void segment_cache_limit(enum segment_cache_kind kind, uint64_t weight_max);
/** What the items of a kind weigh now. */
uint64_t segment_cache_weight(enum segment_cache_kind kind);
/** Close all idle files, for somebody who lacks a descriptor. False: there was none. */
bool segment_cache_close_idle(void);

/* ---- For segments -------------------------------------------------------------------------- */

/** The first member of what is cached. */
struct segment_cache_item {
    enum segment_cache_kind kind;
    uint64_t weight;
    void (*drop)(struct segment_cache_item *item); /* Frees it, on any thread. */
    /* The cache's own. */
    uint32_t holds;
    struct segment_cache_item **place, *older, *newer;
};

/** Hold the item at a place. NULL: it is empty. A holder may read *place without a lock. */
struct segment_cache_item *segment_cache_hold(struct segment_cache_item **place);
/** Take over an item and hold it. If the place is taken, drop it and hold the one that is there. */
struct segment_cache_item *segment_cache_put(struct segment_cache_item **place,
                                             struct segment_cache_item *item);
void segment_cache_release(struct segment_cache_item *item);
/** Drop what is at a place, held or not, when nobody can use it any more. */
void segment_cache_forget(struct segment_cache_item **place);

#endif
