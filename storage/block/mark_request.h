/*
 * mark_request.h - the payloads of FRAME_MARK and FRAME_MARK_OK, and the body of an ENTRY_MARK.
 *
 * A request goes to the leader of one shard. Reads are linearizable. Clients send it with
 * client/lib/mark_call.h, and parts of the node with node/cluster/routing/mark_command.h.
 *
 *     op            uses                         response
 *     MARK_GET      mark.key                     the mark, or none
 *     MARK_LIST     mark.key.database and kind   those of that kind, without tombstones and state;
 *                                                an empty database means all
 *     MARK_SET      all that the owner sets      the mark as it is afterward
 *     MARK_REMOVE   mark.key                     none, also if there was no such mark
 *     MARK_CLEAR    mark.key, deletes_upto,      the mark as it is afterward, or none
 *                   overflow_upto
 *     MARK_REPORT   mark.key, report             none; it is kept in the leader's memory only
 *
 * COMPARE   MARK_SET and MARK_REMOVE take effect only if the mark has the version `mark.version`
 *           (0: it must not exist), or if that is MARK_VERSION_ANY. Otherwise the response has
 *           `conflict`, and the current mark if there is one. A MARK_SET that would change nothing
 *           succeeds without a log write, whatever its version, so a retry is safe.
 * OLD LOGS  A logged MARK_SET without `knows_removals` keeps `wants_pruning`. If it advances the
 *           mark, rows were sent ahead of the removals, so those are moved to `overflow`.
 * ROLLUPS   A MARK_ROLLUP is listed with an `expires_ms` of 0 while the shard waits for a round. A
 *           MARK_REPORT for it announces a drop, and gets ERR_BUSY until all windows are computed.
 * ERRORS    ERR_LIMIT: too many marks; ERR_NOT_FOUND: the database was dropped; ERR_INVALID: also
 *           for an index that the log has not reached; ERR_DENIED: all need the reader role for the
 *           database, and enum mark_kind names more; or the mark belongs to another client.
 *
 *     request    u32 shard | u8 op | by op: mark (mark.h), or key | two u64, or report
 *                the op has 128 added if it knows removals
 *                if a client or an admin sets or removes: string client, u8 is admin
 *     response   u64 applied index | i64 cutoff | u8 flags | for each: mark, backlog, report
 *                flags: 1 conflict, 2 knows removals
 *     entry      i64 the site's time | request
 *
 * Thread    Any.
 */
#ifndef STORAGE_BLOCK_MARK_REQUEST_H
#define STORAGE_BLOCK_MARK_REQUEST_H

#include "storage/block/mark.h"

struct buf;

#define MARK_VERSION_ANY UINT64_MAX
#define MARK_NEVER       UINT64_MAX

enum {
    MARK_REPORT_SHARD = 0,        /* The shard that an uplink's reports go to. */
    MARK_REPORT_EVERY_MS = 5000,  /* A sender reports this often, also while its link is down. */
    MARK_REPORT_VALID_MS = 30000, /* After this long without a report, an uplink has no sender. */
};

/* These numbers are stored. */
enum mark_op {
    MARK_GET = 1,
    MARK_LIST = 2,
    MARK_SET = 3,
    MARK_REMOVE = 4,
    MARK_CLEAR = 5,
    MARK_REPORT = 6,
    MARK_OP_END
};

/** What only the sender of an uplink knows. Texts are borrowed, and are cut to MARK_TEXT_MAX. */
struct mark_report {
    struct slice sender; /* The sender's host name. Empty: there is no report. */
    struct slice target; /* Where it sends to, without credentials. */
    struct slice error;  /* Why it cannot send now. Empty: it can. */
    struct slice notice; /* Anything else that an operator should know, such as a renamed field. */
    uint64_t lag_ms;     /* The age of the oldest live row that the target has not acknowledged. */
    uint64_t sent_rows, sent_bytes, errors; /* Totals since the sender started. */
};

/** What the owner of a mark has not handled yet, as the shard sees it. */
struct mark_backlog {
    uint64_t rows, bytes; /* An estimate from whole segments and blocks; bytes as stored. */
    int64_t oldest_ns;    /* The earliest timestamp of those rows; INT64_MAX: there are none. */
    uint64_t lag_ms;      /* How long rows of the last range have waited. */
    uint64_t expires_ms; /* The time until retention by age removes the first row, or MARK_NEVER. */
};

struct mark_request {
    uint32_t shard;
    enum mark_op op;
    struct mark mark;
    uint64_t deletes_upto;  /* Remove the deletes up to this log index; 0: none. */
    uint64_t overflow_upto; /* Reset `overflow` unless its index is higher; 0: keep it. */
    struct mark_report report;
    /* Who sets or removes a position. The node that the client is connected to overwrites both
     * members, so that a client cannot forge them. */
    struct slice client; /* Empty: the client has no name. */
    bool is_admin;
    /* That node sets this too. Older entries in a log lack it. */
    bool knows_removals;
};

/** One mark of a response. */
struct mark_item {
    struct mark mark;
    struct mark_backlog backlog; /* Set only in a MARK_LIST. */
    struct mark_report report;   /* Set only in a MARK_LIST. */
};

struct mark_response {
    uint64_t applied_index;
    /* Retention has removed the database's rows before this time; INT64_MIN: none. Except for a
     * position, it is never before the horizon (mark.h). For an uplink, it is also after all pruned
     * rows. */
    int64_t cutoff_ns;
    bool conflict;
    bool knows_removals; /* It is always set. */
    struct reader items; /* For mark_request_next(). */
};

void mark_request_put(const struct mark_request *request, struct bytes *out);
/** Decode untrusted bytes, which the result borrows. ERR_INVALID. */
MUST_CHECK enum err mark_request_get(const void *bytes, size_t size, struct mark_request *ret);

/** Begin a response; `items` is ignored. Each item follows with mark_request_put_item(). */
void mark_request_put_response(const struct mark_response *response, struct bytes *out);
void mark_request_put_item(const struct mark_item *item, struct bytes *out);
/** Check a whole response, which the result borrows. ERR_INVALID. */
MUST_CHECK enum err mark_request_get_response(const void *bytes, size_t size,
                                              struct mark_response *ret);
/** The next item of a response. False: there is none, and *ret_item is unchanged. */
bool mark_request_next(struct mark_response *response, struct mark_item *ret_item);

/** The log entry for a MARK_SET, MARK_REMOVE or MARK_CLEAR. Owner: the caller. NULL: no memory. */
struct buf *mark_request_entry(const struct mark_request *request, int64_t time_ns);
/** Decode the body of an ENTRY_MARK, which the result borrows. ERR_INVALID. */
MUST_CHECK enum err mark_request_read_entry(const struct buf *entry, struct mark_request *ret,
                                            int64_t *ret_time_ns);

#endif
