/*
 * meta_state.h - the state of the meta group, and its encoding in meta.mrc.
 *
 * Nodes and the offline commands read the file through this one decoder, which accepts every
 * version (storage/disk/meta_format.h). The encoder writes the version that belongs to the state's
 * feature level, so a decoded state is encoded in the version that it came from.
 *
 * Memory   A state owns all its parts, and borrows nothing from the bytes that it was decoded from.
 * Thread   One for each state.
 */
#ifndef CLIENT_COMMON_META_META_STATE_H
#define CLIENT_COMMON_META_META_STATE_H

#include "client/common/meta/schema_map.h"
#include "client/common/protocol/access.h"
#include "client/common/protocol/documents.h"
#include "client/common/protocol/registry.h"
#include "client/common/protocol/site_map.h"

struct disk;

/** What follows from the meta group's log. */
struct meta_state {
    uint64_t applied; /* Index of the last entry that was applied. */
    uint32_t level;   /* Of the site (client/common/protocol/level.h). */
    struct schema_map map;
    struct access access;
    struct site_map site; /* Its version is 0 until the site has a map. */
    struct bytes rollups; /* The continuous queries (rollup_list.h). */
    struct registry registry;
    struct documents documents;
};
void meta_state_fini(struct meta_state *state);

/** Create the document site/old-ids, as the entry does that raises a site with databases to
 * LEVEL_FORGETTING or beyond. Nothing reads it, but it advances the version that later changes
 * name as their base. The errors of documents_apply(). */
MUST_CHECK enum err meta_add_old_ids(struct documents *documents);

/** Encode a state into an empty buffer. */
void meta_encode(const struct meta_state *state, struct bytes *out);
/** The same in two steps, so that another thread can encode the clients, which may be many. The
 * head has all other parts. The tail adds the clients, and sets the checksum. */
void meta_encode_head(const struct meta_state *state, struct bytes *out);
void meta_encode_tail(const struct access *access, struct bytes *out);

/** Check that these bytes are a complete saved state. ERR_CORRUPT. */
MUST_CHECK enum err meta_check(const void *bytes, size_t size);
/** Decode untrusted bytes. ERR_CORRUPT, ERR_LIMIT, ERR_NO_MEMORY; ERR_VERSION: this program is too
 * old. */
MUST_CHECK enum err meta_decode(const void *bytes, size_t size, struct meta_state *ret_state);
/** Decode the meta.mrc of a directory. Errors as twin_load() and meta_decode(). */
MUST_CHECK enum err meta_state_load(const struct disk *disk, const char *dir,
                                    struct meta_state *ret_state);

#endif
