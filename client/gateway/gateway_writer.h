/*
 * gateway_writer.h - stores rows in the site, without making their source wait for it.
 *
 *     any thread --gateway_writer_put()--> a queue for each database --> its thread --> the site
 *
 * KEPT      A row without a callback is retried until it is stored, or is itself rejected. It waits
 *           out an unreachable site, and a missing database or permission. It has a timestamp, so
 *           a retry replaces an earlier copy.
 * CALLBACK  A row with a callback gets one attempt and exactly one call, as its sender can retry.
 * TYPES     A value that does not fit the type of its field is moved as payload_retype() says.
 * FAULTS    An error in one row never causes another to be rejected.
 * Memory    A queue holds at most `buffer_bytes` of the site's section. Then new rows are dropped
 *           and counted. Nothing is kept on disk.
 * Thread    The main one. Any may put rows, check for space, and get the counts.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_WRITER_H
#define CLIENT_GATEWAY_GATEWAY_WRITER_H

#include "client/common/formats/line_protocol.h"
#include "client/uplink/local_site.h"

enum { GATEWAY_WRITER_DATABASES_MAX = 64 };

struct gateway_writer;

/**
 * The outcome of a row. It runs on a thread of the writer, with the cause in err_detail(), and must
 * be short.
 *
 * err   ERR_OK: the row is committed. If err_is_rejection(), a retry would fail too. After other
 *       errors the row may or may not be stored.
 */
typedef void (*gateway_writer_cb)(void *ctx, enum err err);

/** `site` is copied. Returns NULL if memory is short. */
struct gateway_writer *gateway_writer_new(const struct local_site *site);
/** Use a copy of another `site` from the next attempt on. The rows that wait stay, even if the new
 * buffer is smaller. ERR_NO_MEMORY changes nothing. */
MUST_CHECK enum err gateway_writer_change(struct gateway_writer *writer,
                                          const struct local_site *site);
/** Store what is queued, and free. At the first failure after the site's `drain_ns`, the remaining
 * kept rows are dropped; their number is logged and returned. No row may be put meanwhile. NULL is
 * allowed. */
uint64_t gateway_writer_free(struct gateway_writer *writer);

/**
 * Copy a row, which must have a timestamp, into the queue of a database.
 *
 * done    NULL: the row is kept.
 * Errors  the row was dropped, and `done` is not called. ERR_BUSY: the queue is full; ERR_LIMIT:
 *         too many databases; ERR_NO_MEMORY; ERR_UNAVAILABLE: no thread can be started.
 */
MUST_CHECK enum err gateway_writer_put(struct gateway_writer *writer, struct slice database,
                                       const struct line *row, gateway_writer_cb done, void *ctx);

/** Likewise for a kept row that may be older than the retention. That is then no rejection. */
MUST_CHECK enum err gateway_writer_put_old(struct gateway_writer *writer, struct slice database,
                                           const struct line *row);

/** Whether a source that is able to wait should put more rows. The last quarter of a queue is left
 * to the sources that are not. */
bool gateway_writer_has_space(struct gateway_writer *writer, struct slice database);

/** The position after the last row that was put for a database. Any thread. */
uint64_t gateway_writer_mark(struct gateway_writer *writer, struct slice database);
/** Whether none of the rows before a mark still waits. Any thread. */
bool gateway_writer_has_passed(struct gateway_writer *writer, struct slice database, uint64_t mark);

/** Whether rows of a database have waited for the site for some seconds, or were rejected within
 * the last minute. If so, `ret_text` says why. Any thread. */
bool gateway_writer_problem(struct gateway_writer *writer, const char *database,
                            char ret_text[ERR_DETAIL_MAX]);

/** Rows of all databases since the start. */
struct gateway_writer_counts {
    uint64_t waiting; /* The rows that are queued or in flight now. */
    uint64_t stored;
    uint64_t rejected; /* Rejected for an error of their own. */
    uint64_t dropped;  /* Dropped because a queue was full, or after their only attempt. */
};

struct gateway_writer_counts gateway_writer_counts(struct gateway_writer *writer);

#endif
