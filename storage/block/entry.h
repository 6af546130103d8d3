/*
 * entry.h - an entry of the replicated log: 64 bytes of header, then a body of the header's kind.
 *
 * The client library, or the node that parses text, makes the entry once. The same bytes are the
 * payload of the WRITE frame, of the Raft entry and of the log record, and stay in the head. Only
 * the leader of the shard changes them, before it proposes them: it stamps series ids into the
 * block's directory (block.h).
 *
 *     0 | magic "MRE1" | crc | size | kind version flags |
 *    16 | producer | epoch | shard | sequence |
 *    40 | tag | clock | deadline_ms | 64
 *
 * EXACTLY ONCE   Each producer numbers its entries, separately for each shard. The first sequence
 *                in an epoch is 1, and each following one is the last plus 1. The shard applies
 *                only the next sequence. It answers that an older one is done, and refuses one
 *                after a gap (ERR_SEQUENCE). Entries of producer 0 are always applied.
 * TAG            From level 6 on, the node that receives a block from a client with a bound tag
 *                writes the tag's hash here. The leader admits only series that have this tag.
 * COMMAND        Any other entry has the ID of its command there, if it has one
 *                (client/common/protocol/command.h). The state never depends on it.
 * IN TRANSIT     A block on its way to its leader may have flags and a deadline
 *                (client/common/protocol/write_deadline.h). The leader clears them before it
 *                proposes the block, so they are zeros in every log.
 */
#ifndef STORAGE_BLOCK_ENTRY_H
#define STORAGE_BLOCK_ENTRY_H

#include <assert.h>
#include <stddef.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"

struct buf;
struct bytes;

enum entry_kind {
    ENTRY_BLOCK = 1,    /* One block of rows and new series keys (block.h). */
    ENTRY_SEAL = 2,     /* Seal the head, drop and compact segments (seal_order.h). */
    ENTRY_SCHEMA = 3,   /* Group 0 only: fields and their types (node/cluster/meta/meta.h). */
    ENTRY_DATABASE = 4, /* Group 0 only: makes a database (node/cluster/meta/meta.h). */
    ENTRY_LEVEL = 5,    /* Group 0 only: raises the level of the site (node/cluster/meta/meta.h). */
    ENTRY_ACCESS = 6, /* Group 0 only: changes who may do what (client/common/protocol/access.h). */
    ENTRY_FORGET = 7, /* Group 0 only: frees the types of a table (node/cluster/meta/meta.h). */
    ENTRY_RETIRE = 8, /* From level 5 on: retires series that have no rows (retire_command.h). */
    ENTRY_SITE_MAP = 9,   /* Group 0 only, from level 6 on: replaces the site map (site_map.h). */
    ENTRY_MARK = 10,      /* From level 6 on: changes a mark (mark_request.h). */
    ENTRY_ROLLUP = 11,    /* Group 0 only, from level 6 on: a continuous query (rollup_list.h). */
    ENTRY_CLAIM = 12,     /* Group 0 only, from level 6 on: its index is an epoch (meta.h). */
    ENTRY_REMOVAL = 13,   /* From level 7 on: what a delete has removed (removal_entry.h). */
    ENTRY_REGISTRY = 15,  /* Group 0 only, from level 7 on: about an uplink (meta_registry.h). */
    ENTRY_DOCUMENTS = 16, /* Group 0 only, from level 8 on: documents (meta_service.h). */
    ENTRY_FORGET_SERIES = 19, /* From level 10 on: series without rows (forget_command.h). */
    ENTRY_KIND_END
};

#define ENTRY_MAGIC 0x3145524du /* "MRE1" */

enum {
    ENTRY_VERSION = 1,
    ENTRY_SIZE_MAX = 16 * 1024 * 1024, /* Bytes, header included. */
};

/* The flags of a block. client/common/protocol/converted_values.h explains the first two. */
enum {
    ENTRY_CONVERTED = 1,   /* Its values may have been converted, so it declares no field. */
    ENTRY_CONVERTIBLE = 2, /* The leader converts its values to the types of their fields. */
    /* A copy may be stored. If it meets a gap, the leader finds out whether one is. */
    ENTRY_IN_DOUBT = 4,
    /* It is stored only if none of its rows was written after the log index in `deadline_ms`
     * (storage/store_guard.h). It has no other flag, no clock and no producer. */
    ENTRY_GUARDED = 8,
};

struct entry_header {
    uint32_t magic;       /*  0 */
    uint32_t crc;         /*  4: CRC-32C of bytes 8 to 63 */
    uint32_t size;        /*  8: bytes of the whole entry */
    uint8_t kind;         /* 12: enum entry_kind */
    uint8_t version;      /* 13 */
    uint16_t flags;       /* 14 */
    uint64_t producer;    /* 16: 0 = none */
    uint32_t epoch;       /* 24 */
    uint32_t shard;       /* 28: the shard that the sender routed to */
    uint64_t sequence;    /* 32 */
    uint64_t tag;         /* 40: entry_tag_hash(), or a command's ID; 0 = none */
    uint64_t clock;       /* 48: the ID of the leader's clock; 0 = no deadline */
    uint64_t deadline_ms; /* 56: on that clock */
};
static_assert(sizeof(struct entry_header) == 64, "stored on disk: the size cannot change");

/** The hash of a tag, for the header. It is never 0. */
uint64_t entry_tag_hash(struct slice name, struct slice value);

/** Set magic, version and checksum of a header whose other fields are set. */
void entry_stamp(struct entry_header *header);

/**
 * Stamp the header, with the entry's size, and write it into the entry's first bytes. If the entry
 * is shared, it is copied first, and *entry is the copy: the others keep the old bytes.
 * ERR_NO_MEMORY: nothing is changed.
 */
MUST_CHECK enum err entry_write_header(struct buf **entry, struct entry_header *header);

/** Make an entry of a header, which gets its size and its stamp, and a body. The caller owns it.
 * NULL: there is no memory, or `body->failed` is set. */
struct buf *entry_new(struct entry_header header, const struct bytes *body);

/** Clear the flags and the deadline of an entry that has passed entry_check(), in place. */
void entry_end_transit(struct buf *entry);

/** Check the header of an entry of `size` bytes, and copy it. ERR_INVALID. */
MUST_CHECK enum err entry_check(const void *bytes, size_t size, struct entry_header *ret_header);

#endif
