/*
 * seal_order.h - the body of an ENTRY_SEAL: the leader's order to seal the head, and to drop,
 * delete and compact. All replicas carry it out in the same way.
 *
 *     u64 upto | u32 databases | for each: string name, u64 window, i64 cutoff, u64 drop
 *     string tombstone (tombstone.h): rows to delete; empty: none
 *     u32 compactions | for each: u32 inputs, u64 number of each
 *     unless there are none: u32 clean segments | for each: u64 number, u64 log index
 *     from level 2 on, unless all are 0: u8 flags of each database; the count before is there then
 *     from level 6 on, unless both are empty: string cuts, string losses; all before is there then
 *     from level 7 on, with a delete: u8 flags, i64 time, u64 source, u64 index, i64 time; likewise
 *     from level 7 on: u8 the version of segments; all before is there then, except a delete
 *     from level 10 on, after the version: u32 empty segments | for each: u64 number
 *
 * A replica may depend only on the log of its shard, so the order has everything else that a seal
 * needs.
 *
 * DATABASES    The width of the windows of time that its segments cover, the time before which its
 *              rows are dropped, and whether it was dropped. A database that is not listed has the
 *              default window, and none of its rows are dropped.
 * COMPACTIONS  Segments that become one, in the order of the manifest (manifest.h).
 * CLEAN        Segments in which deletes up to a log index hide no row (proof.h), so that they need
 *              not be rewritten for these deletes.
 * CUTS         For each: string database, u8 count, u64 each: log indexes, ascending. Rows up to
 *              such an index and rows after it go into separate segments (store_marks.h).
 * LOSSES       For each: string database, u8 kind, string name, i64 first, i64 last. The cutoff
 *              removes rows of these times that the owner of that mark has not handled.
 * DELETE       Marks get a removal (removal.h) with these flags and this time, not the tombstone. A
 *              delete from an uplink has a receipt, and no tombstone if it has matched no row.
 * VERSION      The segments and compactions of this command and of all later ones have at least
 *              this version: 4, or from level 12 on 5.
 * EXTENDED     The command has the list of empty segments, even if that has no element. Its seal
 *              shares windows among the databases that have rows (seal_parts.h), and it may have
 *              more than SEAL_COMPACTIONS_PLAIN_MAX compactions.
 * EMPTY        Segments without a visible row: deletes hide them all, or a compaction left none.
 *              They are dropped as expired ones are, without being rewritten.
 *
 * A compaction, a clean segment or an empty segment that does not match the segments of the shard
 * is skipped, on all replicas alike.
 */
#ifndef STORAGE_BLOCK_SEAL_ORDER_H
#define STORAGE_BLOCK_SEAL_ORDER_H

#include "storage/base/buf.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"
#include "storage/block/mark.h"

#define SEAL_WINDOW_DEFAULT_NS (INT64_C(86400) * 1000000000)
#define SEAL_WINDOW_MIN_NS     (INT64_C(60) * 1000000000)

enum {
    SEAL_DATABASES_MAX = 4096,
    SEAL_COMPACTIONS_MAX = 128,
    SEAL_COMPACTIONS_PLAIN_MAX = 16, /* In a command that is not EXTENDED. */
    SEAL_INPUTS_MAX = 64,
    SEAL_CLEANS_MAX = 256,
    SEAL_EMPTIES_MAX = 4096,    /* Eleven years of daily segments. */
    SEAL_CUTS_PER_DATABASE = 8, /* Each one can cost a file for every window of time. */
};

/* These numbers are stored. */
enum seal_flags {
    SEAL_RETIRES = 1, /* With a drop: the series of the database no longer count. */
    SEAL_REOPENS = 2, /* The cutoff may move back. Rows that it has dropped stay gone. */
};

struct seal_database {
    struct slice name; /* Borrowed. */
    int64_t window_ns; /* Width of the time window of a segment: SEAL_WINDOW_MIN_NS or more. */
    int64_t cutoff_ns; /* Rows before this time are dropped for good. INT64_MIN: none. */
    uint64_t drop;     /* Not 0: the database was dropped, with all rows before this order. A later
                          drop has a larger number. */
    uint8_t flags;     /* enum seal_flags */
};

/** Segments that become one. A single one is rewritten without its deleted rows. */
struct seal_compaction {
    uint32_t count;
    uint64_t inputs[SEAL_INPUTS_MAX];
};

/** A segment in which deletes up to some log index hide no row. */
struct seal_clean {
    uint64_t number; /* The number of the segment. */
    uint64_t index;  /* The deletes up to this log index hide none of its rows. */
};

struct seal_cuts {
    struct slice database; /* Borrowed. */
    uint32_t count;        /* 1 or more. */
    uint64_t indexes[SEAL_CUTS_PER_DATABASE];
};

struct seal_loss {
    struct mark_key key;       /* Borrowed. */
    int64_t first_ns, last_ns; /* Both inclusive. */
};

/** Identifies a delete that an uplink has forwarded (snapshot/receipts.h). */
struct seal_receipt {
    uint64_t source; /* 0: there is no receipt. */
    uint64_t index;  /* In the log of the source. */
    int64_t time_ns; /* On its clock. */
};

/** What level 7 adds to a delete. */
struct seal_delete {
    bool on;       /* False: the other members are 0. */
    uint8_t flags; /* REMOVAL_PRUNING and REMOVAL_LOCAL. */
    int64_t time_ns;
    struct seal_receipt receipt;
};

/** What a leader orders. All pointers are borrowed. */
struct seal_content {
    const struct seal_database *databases;
    uint32_t database_count;
    struct slice tombstone; /* A delete, encoded (tombstone.h). Empty: none. */
    const struct seal_compaction *compactions;
    uint32_t compaction_count; /* At most SEAL_COMPACTIONS_MAX. */
    const struct seal_clean *cleans;
    uint32_t clean_count;      /* At most SEAL_CLEANS_MAX. */
    struct slice cuts, losses; /* From seal_order_put_cuts() and seal_order_put_loss(). */
    struct seal_delete deletion;
    bool upgrades; /* The command has the VERSION, above. */
    bool extended; /* It is EXTENDED, above. This requires `upgrades`. */
    bool sparse;   /* The version is 5. This requires `extended`. */
    const uint64_t *empties;
    uint32_t empty_count; /* At most SEAL_EMPTIES_MAX; 0 unless `extended`. */
};

/** An order that is being read. Borrows the entry's bytes. */
struct seal_order {
    /* The log index that the leader had applied when it made the order. If it is not above the last
     * seal, the order is outdated. */
    uint64_t upto;
    uint32_t left;              /* Databases that seal_order_next() has not returned yet. */
    struct reader reader;       /* At the next database. */
    struct reader flags;        /* At its flags; empty: all are 0. */
    struct slice tombstone;     /* A delete, encoded (tombstone.h). Empty: none. */
    uint32_t compactions_left;  /* Compactions that seal_order_compaction() has not returned yet. */
    struct reader compactions;  /* At the next compaction. */
    uint32_t cleans_left;       /* Clean segments that seal_order_clean() has not returned yet. */
    struct reader cleans;       /* At the next clean segment. */
    struct reader cuts, losses; /* At the next of each. */
    struct seal_delete deletion;
    bool upgrades;         /* The command has the VERSION, above. */
    bool extended;         /* It is EXTENDED, above. */
    bool sparse;           /* The version is 5. */
    uint32_t empties_left; /* Empty segments that seal_order_empty() has not returned yet. */
    struct reader empties; /* At the next empty segment. */
};

void seal_order_put_cuts(const struct seal_cuts *cuts, struct bytes *out);
void seal_order_put_loss(const struct seal_loss *loss, struct bytes *out);

/** The whole entry of an order for `shard`. Owner: the caller. NULL: no memory. */
struct buf *seal_order_entry(uint32_t shard, uint64_t upto, const struct seal_content *content);

/** Check all of an entry's body. *ret_order borrows from the entry. ERR_INVALID. */
MUST_CHECK enum err seal_order_read(const struct buf *entry, struct seal_order *ret_order);

/** The next database of an order; false after the last. */
bool seal_order_next(struct seal_order *order, struct seal_database *ret_database);
/** The next compaction of an order; false after the last. */
bool seal_order_compaction(struct seal_order *order, struct seal_compaction *ret_compaction);
/** The next clean segment of an order; false after the last. */
bool seal_order_clean(struct seal_order *order, struct seal_clean *ret_clean);
/** The number of the next empty segment of an order; false after the last. */
bool seal_order_empty(struct seal_order *order, uint64_t *ret_number);
/** The cuts of the next database that has any; false after the last. */
bool seal_order_cuts(struct seal_order *order, struct seal_cuts *ret_cuts);
/** The next loss of an order; false after the last. */
bool seal_order_loss(struct seal_order *order, struct seal_loss *ret_loss);

#endif
