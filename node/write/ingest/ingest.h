/*
 * ingest.h - write requests: from rows to blocks, and from blocks to the leaders of their shards.
 *
 * Each worker has one ingest. The rows that all its requests have for a shard share one block,
 * which is cut by natural batching (block_sender.h).
 *
 *     request --input--> decoder --rows--> builder of each shard --block--> router (router.h)
 *        ^                                                                     |
 *        '------------- done, once every block with its rows has a response <--'
 *
 * A port begins a request through the decoder of its format (node/write/decode), and passes the
 * input to ingest_input(). ingest_decoder.h is the interface for decoders.
 *
 * LIMITS   The request of a client that is at a rate limit ends with ERR_UNAVAILABLE, and none of
 *          its rows is stored. At the limit for new series, the input is checked first, and is
 *          accepted if this worker knows the IDs of all its series.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_INGEST_INGEST_H
#define NODE_WRITE_INGEST_INGEST_H

#include <stdbool.h>

#include "node/write/ingest/writers.h"
#include "storage/base/err.h"
#include "storage/base/types.h"
#include "storage/text/encoding.h"

struct allowance;
struct ingest;
struct ingest_request;
struct worker;

/* A result lists so many rejected rows. The rest are only counted. */
enum { INGEST_ERRORS_MAX = 32 };

/** What a type conflict is about. */
struct ingest_conflict {
    uint16_t field; /* The number of the field in its row, from 1; 0: it is unknown. */
    uint8_t type;   /* The `enum field_type` that the field has in its table. */
};

struct ingest_error {
    uint32_t line; /* The number of the line or series, from 1. */
    enum err code; /* ERR_INVALID, ERR_TYPE_CONFLICT, ERR_LIMIT, ... */
    struct ingest_conflict conflict;
    char text[ERR_DETAIL_MAX];
    char original[128]; /* The offending input, possibly truncated. */
};

struct ingest_result {
    enum err code; /* ERR_OK: all valid rows are stored. Otherwise at least one shard failed. */
    char text[ERR_DETAIL_MAX];
    uint32_t retry_s;   /* Seconds for Retry-After, if the error is transient; 0: unknown. */
    bool is_limited;    /* The client's own limit has refused it. */
    uint64_t accepted;  /* The number of rows that are stored. */
    uint64_t rejected;  /* The number of invalid rows. */
    uint64_t times_sum; /* Of all samples, in any order, which tells a repeated request. Else 0. */
    bool met_limit;     /* One of them was rejected with ERR_LIMIT, even if it is not listed. */
    /* A row was rejected only because the site has no room for its new series or names. */
    bool met_capacity;
    uint32_t error_count;
    struct ingest_error *errors; /* The first invalid rows. Borrowed during the callback. */
    /* For OTLP's data points and native histograms, each of which may become many rows: */
    struct {
        uint64_t count;    /* The number of those that were read. */
        uint64_t rejected; /* The number of those of which a row was rejected. */
        uint64_t rows;     /* The number of their rows that were not rejected. */
    } points;
    /* What was stored less exactly than it was sent, or NULL. Borrowed during the callback. */
    const char *warning;
    struct slice preview; /* The first rows of a dry run. Borrowed during the callback. */
};

/** Called once for each request, when the worker flushes. The request is freed afterward. */
typedef void (*ingest_done_cb)(void *ctx, const struct ingest_result *result);

struct ingest_options {
    const char *database; /* Copied. */
    int64_t time_unit_ns; /* The precision of the timestamps in the input. */
    bool lacks_unit;      /* The writer has named none, so epoch_check_bare() applies. */
    /* The range of stamps_reserve() for rows without a timestamp, with which a retry gives them the
     * same times. If `time_count` is 0, they get the current time. */
    int64_t first_time_ns;
    uint64_t time_count;
    /* No row may be stored from this time of worker_now_ms() on. 0: the usual deadlines apply. */
    uint64_t deadline_ms;
    uint64_t held_ms;  /* How long the request has waited before this. Its rows have that less. */
    bool is_stream;    /* The rows are unrelated, so each gets a nanosecond of its own. */
    bool has_encoding; /* Otherwise databases.encoding applies. */
    enum encoding encoding;
    struct allowance *allowance; /* The client's; NULL: there are no limits. */
    bool skips_series_rate;      /* The client's limit for new series does not apply. */
    /* The connection's, borrowed until `done` or ingest_abandon(); NULL: there is none. */
    struct writer_timing *writer;
    /* For line protocol: */
    bool v3;             /* Backslashes are read as InfluxDB 3 reads them. */
    bool extended;       /* With `v3`: as in struct line_parser. */
    bool all_or_nothing; /* If one line is invalid, nothing is stored. */
    /* For remote write: */
    uint8_t remote_write_version; /* 1 or 2. */
    /* For OTLP: */
    bool is_json;
    bool is_dry_run; /* Rows are checked and listed, but not stored. */
};

/** Begin a request in a decoder's format. ERR_BUSY: too many bytes are in flight, retry later;
 * ERR_NOT_FOUND: the database was dropped; ERR_INVALID, ERR_NO_MEMORY, ERR_UNAVAILABLE. */
typedef enum err (*ingest_begin_fn)(struct ingest *ingest, const struct ingest_options *options,
                                    ingest_done_cb done, void *ctx,
                                    struct ingest_request **ret_request);
/** Take a piece of input, which may begin and end anywhere. `last` ends the request. */
void ingest_input(struct ingest_request *request, const char *data, size_t size, bool last);
/** The client is gone, so `done` will not be called. Rows in blocks may still be stored. */
void ingest_abandon(struct ingest_request *request);
/** The memory that a request may take besides its input. That is far more if it lists errors, as it
 * may until it has decoded all its input. NULL stands for a request that has not begun. */
uint32_t ingest_request_bytes(const struct ingest_request *request);

/** Reserve `count` consecutive nanoseconds of the site's time, which this node gives to no other
 * row. False: the time is unknown. */
MUST_CHECK bool ingest_reserve_times(struct ingest *ingest, uint64_t count, int64_t *ret_first_ns);

/* ---- Life cycle ---------------------------------------------------------------------------- */

/** Create the ingest of a worker, and register it as a part (node/worker/part.h). ERR_NO_MEMORY. */
MUST_CHECK enum err ingest_open(struct worker *worker);
/** The ingest of a worker, which stays valid for as long as its ports exist. */
struct ingest *ingest_of(const struct worker *worker);

/** Create a further ingest, for writes with a fence (node/query/executor/write_fence.h), after the
 * worker's own. It is a part too, and may be used after ingest_set_fence(). ERR_NO_MEMORY. */
MUST_CHECK enum err ingest_open_fenced(struct worker *worker, struct ingest **ret_ingest);
/** Write as this producer, in an epoch that is open on all shards, and never in another. Earlier
 * rows that are not stored yet are dropped. False: blocks are in flight, so call it again later. */
MUST_CHECK bool ingest_set_fence(struct ingest *ingest, uint64_t producer, uint32_t epoch);

#endif
