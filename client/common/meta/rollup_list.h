/*
 * rollup_list.h - the continuous queries of a site, as the meta group stores them.
 *
 *     list     u64 version | for each query, oldest first: u64 id | query
 *     query    string database | string name | string source | string target | string text
 *     change   u8 op | u64 the version that it was checked against | query
 *
 * A change is the payload of FRAME_ROLLUP and the body of an ENTRY_ROLLUP. The meta group never
 * parses the text, because replicas of different releases might disagree about it. Instead, the
 * node that sends a change parses it and compares it with the other queries, and the meta group
 * applies the change only to the version of the list that was checked. Concurrent changes thus
 * cannot form a cycle of queries, and a delayed duplicate of a change has no effect.
 *
 * The version is the log index of the last change. A site that never had a continuous query has a
 * list of no bytes, whose version is 0.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_META_ROLLUP_LIST_H
#define CLIENT_COMMON_META_ROLLUP_LIST_H

#include "storage/base/bytes.h"
#include "storage/base/types.h"

enum {
    ROLLUPS_MAX = 1024,
    ROLLUPS_PER_SOURCE = 128, /* The queries of a source must fit into one mark. */
    ROLLUP_NAME_MAX = 255,
    ROLLUP_TEXT_MAX = 16 * 1024,
    ROLLUP_LIST_SIZE_MAX = 1024 * 1024,
};

/** One continuous query. All slices are borrowed, and contain no NUL. */
struct rollup {
    uint64_t id; /* Never 0. A query that is dropped and created again gets a new ID. */
    /* The key of the query. Dropping the database drops the query too. */
    struct slice database, name;
    struct slice source,
        target;        /* The storage names (client/common/protocol/policy.h) of FROM and INTO. */
    struct slice text; /* The whole CREATE CONTINUOUS QUERY statement. */
};

/* These numbers are stored. */
enum rollup_op { ROLLUP_CREATE = 1, ROLLUP_DROP = 2 };

struct rollup_change {
    enum rollup_op op;
    uint64_t version;
    struct rollup rollup; /* It has no ID yet. A drop needs only the key. */
};

/* ---- Reading a valid list ------------------------------------------------------------------ */

uint64_t rollup_list_version(struct slice list);
/** Return a reader that is positioned at the first query. */
struct reader rollup_list_open(struct slice list);
/** Read the next query. Returns false at the end of the list. */
bool rollup_list_next(struct reader *reader, struct rollup *ret_rollup);
/** Find a query by its key. Returns false if there is none. */
bool rollup_list_find(struct slice list, struct slice database, struct slice name,
                      struct rollup *ret_rollup);
/** Count the queries whose source has this storage name. */
uint32_t rollup_list_readers(struct slice list, struct slice source);

/** Validate a list of untrusted bytes. Errors: ERR_CORRUPT. */
MUST_CHECK enum err rollup_list_check(struct slice list);

/* ---- Changes ------------------------------------------------------------------------------- */

void rollup_list_put_change(const struct rollup_change *change, struct bytes *out);
/** Decode a change from untrusted bytes, which the result borrows. Errors: ERR_INVALID. */
MUST_CHECK enum err rollup_list_get_change(struct slice bytes, struct rollup_change *ret_change);

/** Check that a change can be applied. Errors: ERR_SEQUENCE if the list has another version;
 * ERR_INVALID if the query to create exists; ERR_NOT_FOUND if the query to drop does not;
 * ERR_LIMIT. */
MUST_CHECK enum err rollup_list_allows(struct slice list, const struct rollup_change *change);
/** Apply the change in log entry `index`. Errors: those of rollup_list_allows(), and ERR_NO_MEMORY.
 * After an error the list is unchanged. */
MUST_CHECK enum err rollup_list_apply(struct bytes *list, uint64_t index,
                                      const struct rollup_change *change);
/** Remove the queries of a database that log entry `index` drops. */
void rollup_list_drop_database(struct bytes *list, uint64_t index, struct slice database);

#endif
