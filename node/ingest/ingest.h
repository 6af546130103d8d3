/*
 * ingest.h - line protocol text into rows, rows into blocks, blocks to the leaders of their shards.
 *
 * One for each worker. Rows of all requests of a worker that go to one shard share one block, cut
 * by natural batching: what is there when the last block of that shard was answered, or 512 rows
 * when several may be under way, at most 64 Ki rows.
 *
 *     request --text--> line parser --rows--> builder of each shard --block--> router (router.h)
 *        ^                                                                       |
 *        '---------------- done, once every block with a row of it is answered <-'
 *
 * LIMITS   A request of a client that is at a limit ends with ERR_UNAVAILABLE, and none of its rows
 *          is stored. At that for new series the text is checked first, and passes if this worker
 *          knows the ids of all its series.
 * Thread   The worker's.
 */
#ifndef NODE_INGEST_INGEST_H
#define NODE_INGEST_INGEST_H

#include <stdbool.h>

#include "client/wire/encoding.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

struct allowance;
struct ingest;
struct ingest_request;

/* Limit for the bad lines that an answer names. The rest is only counted. */
enum { INGEST_ERRORS_MAX = 32 };

struct ingest_error {
    uint32_t line; /* Number of the line, from 1. */
    enum err code; /* ERR_INVALID, ERR_TYPE_CONFLICT, ERR_LIMIT, ... */
    char text[ERR_DETAIL_MAX];
    char original[128]; /* The text of the line, which may be cut. */
};

struct ingest_result {
    enum err
        code; /* ERR_OK: all good lines are stored. Otherwise why not, in at least one shard. */
    char text[ERR_DETAIL_MAX];
    uint32_t retry_s;  /* Seconds for Retry-After, if the error may pass; 0: none are known. */
    uint64_t accepted; /* Number of rows that are stored. */
    uint64_t rejected; /* Number of bad lines. */
    uint32_t error_count;
    struct ingest_error *errors; /* The first bad lines. Borrowed during the callback. */
};

/** Called once for each request, but not from inside of ingest_begin() or ingest_text(). The
 * request is freed afterwards. */
typedef void (*ingest_done_cb)(void *ctx, const struct ingest_result *result);

struct ingest_options {
    const char *database; /* Copied. */
    int64_t time_unit_ns; /* Unit of the times in the text. */
    int64_t came_ns;      /* The time for lines without one; not above 0: now. */
    bool is_stream;       /* Chance put the lines together, so each gets a nanosecond of its own. */
    bool v3;              /* Backslashes are read as InfluxDB 3 does. */
    bool has_encoding;    /* Otherwise databases.encoding counts. */
    enum encoding encoding;
    /* One bad line refuses the whole request, and nothing is stored. The text is kept until its
     * end. */
    bool all_or_nothing;
    uint8_t remote_write; /* 1, 2: the text is a message of that version (ingest_remote.h). */
    struct allowance *allowance; /* Of the client; NULL: there are no limits. */
};

/** Begin a request. ERR_BUSY: too many bytes are in flight, try again later; ERR_NOT_FOUND:
 * there is no such database, and auto_create is off; ERR_NO_MEMORY; ERR_UNAVAILABLE. */
MUST_CHECK enum err ingest_begin(struct ingest *ingest, const struct ingest_options *options,
                                 ingest_done_cb done, void *ctx,
                                 struct ingest_request **ret_request);
/** Take a piece of text, which may begin and end anywhere. `last` ends the request. */
void ingest_text(struct ingest_request *request, const char *text, size_t size, bool last);
/** The client is gone, so `done` will not be called. Rows that were passed on may still be
 * stored. */
void ingest_abandon(struct ingest_request *request);

#endif
