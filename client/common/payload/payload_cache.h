/*
 * payload_cache.h - remembers the series and the layouts (payload_layout.h) of each topic, so that
 * payload_decode() need not understand every message anew. It never changes a result.
 *
 *     topic --> series, the caller's memo, up to four layouts --> a layout, shared by its topics
 *
 * RULES      An entry holds for one set of rules, which it recognizes by its address. So each set
 *            has to stay valid for as long as the cache has entries.
 * REPLACING  What fits is learned at once. Only one in 32 other messages replaces a layout, or a
 *            random topic. Devices that send in a cycle thus keep most entries of a full cache.
 * MISSES     After eight misses in a row, only one in 32 messages of a topic is tried or learned.
 * Memory     About 270 bytes for a topic, and at most the limit between calls. An empty cache has
 *            none. Without memory, it learns nothing.
 * Thread     That of the `struct payload`.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_CACHE_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_CACHE_H

#include "client/common/payload/payload.h"

enum { PAYLOAD_CACHE_EVICTIONS_MAX = 16384, PAYLOAD_RUN_MAX = 32 };

/** What the caller has derived from the series of a topic. It is zeroed with each new series. */
struct payload_memo {
    bool is_set;
    uint64_t series_tag, ties_series;
};

/** A hash table with linear probing. The hashes of its items are distinct. */
struct payload_cache_index {
    struct payload_cache_slot *slots; /* Owned. */
    uint32_t count, capacity;
};

/** A private part of `struct payload`. Zeroed, it is turned off. */
struct payload_cache {
    struct payload_cache_index topics, layouts;
    size_t bytes, bytes_max;
    uint64_t random;
    /* For the current message: */
    uint64_t hash;               /* That of its topic. */
    struct payload_topic *topic; /* The entry with that hash, or NULL. */
    bool may_learn;
    bool is_sample; /* It was tried although its topic keeps missing. */
};

/** Set the limit, which is 0 at first. The last message's rows become invalid. One call evicts at
 * most PAYLOAD_CACHE_EVICTIONS_MAX topics, so a much lower limit takes several. */
void payload_cache_limit(struct payload *payload, size_t bytes_max);
size_t payload_cache_bytes(const struct payload *payload);

/** What the cache knows of a topic. It is borrowed until the next payload_decode(). */
struct payload_known {
    /* The one that payload_decode() would try first. NULL: there is none, or no memo. */
    const struct payload_layout *layout;
    const struct payload_memo *memo;
};

/** Look up to PAYLOAD_RUN_MAX topics up together, so that their cache misses overlap. */
void payload_cache_find_run(const struct payload *payload, const struct payload_rules *rules,
                            const struct slice *topics, uint32_t count,
                            struct payload_known *ret_known);

/* ---- For payload_decode() ------------------------------------------------------------------ */

/** Apply a layout of the topic of payload->message. False: none applies. */
bool payload_cache_apply(struct payload *payload, const struct payload_rules *rules);
/** After that has failed, learn from the finished rows of the general decoder. */
void payload_cache_learn(struct payload *payload, const struct payload_rules *rules);
void payload_cache_fini(struct payload_cache *cache);

#endif
