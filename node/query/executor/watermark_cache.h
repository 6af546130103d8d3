/*
 * watermark_cache.h - a node's copy of the meta leader's watermarks (watermarks.h), for its jobs.
 *
 * The copy is fetched when a job needs it, and serves for about a second. A stale one is safe,
 * since values then only end earlier. So a job waits only briefly for the leader, and a node that
 * has never reached one uses the list that the meta group has stored.
 *
 * A site that has never had a source has no watermarks, and sends no request.
 *
 * Thread   Worker 0.
 */
#ifndef NODE_QUERY_EXECUTOR_WATERMARK_CACHE_H
#define NODE_QUERY_EXECUTOR_WATERMARK_CACHE_H

#include "client/common/protocol/watermarks.h"

struct worker;

/** A zeroed struct is valid. It must outlive the worker's requests. */
struct watermark_cache {
    struct watermarks *index; /* One reference, or NULL. */
    uint64_t requested_ns;    /* When the last request was sent; 0: never. */
    bool is_in_flight;
};

void watermark_cache_fini(struct watermark_cache *cache);

/** Get a reference to the watermarks, which is NULL if there are none. Errors: ERR_END: call again
 * in a later turn; ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err watermark_cache_get(struct watermark_cache *cache, struct worker *worker,
                                        struct watermarks **ret_index);

#endif
