/*
 * ingest_decoder.h - the typed row interface, through which every input format is stored.
 *
 *    input --> decoder --ingest_put()--> series, time and type checks --> block of the shard
 *
 * A decoder (node/write/decode) turns the bytes of one request into rows, one at a time. A row is a
 * `struct line`: a table, tags, typed fields and an optional timestamp. Its `head` is any byte
 * string that identifies the series, such as the text of the table and tags. The ingest caches
 * series by their heads, so equal heads must mean equal series, across all decoders.
 *
 * WAITING  A row may have to wait for the types of its fields, or for the site's time. The decoder
 *          then stops, and offers the same row again from its `resume`.
 * DEADLINE Rows can be stored for TIME_LIMIT_REQUEST_MS after the node has read them. A request
 *          that is still waiting after TIME_LIMIT_DECODE_MS fails.
 * CHECKING While `checking` is set, ingest_put() validates rows without storing them. The decoder
 *          goes through its input twice, and clears the flag in between.
 * Memory   A decoder's state begins with its `struct ingest_request`, and is freed after `done`.
 *          Whatever else it keeps must be in `input`, or counted with ingest_hold().
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_INGEST_INGEST_DECODER_H
#define NODE_WRITE_INGEST_INGEST_DECODER_H

#include "client/common/formats/line_protocol.h"
#include "client/common/formats/stamps.h"
#include "node/settings/options.h"
#include "node/write/ingest/block_sender.h"
#include "node/write/ingest/ingest.h"
#include "node/write/ingest/series_cache.h"
#include "storage/base/sm.h"

struct ingest_decoder {
    uint32_t size; /* The size of the decoder's state, in bytes. */
    /* After ERR_TYPE_CONFLICT, the decoder puts the same row again with other fields. */
    bool refits;
    /* Take a piece of input, for ingest_input(). NULL: the decoder has its own entry points. */
    void (*input)(struct ingest_request *request, struct slice piece, bool last);
    /* Continue with the buffered input. This is also called after a failure, to release the
     * input. */
    void (*resume)(struct ingest_request *request);
    /* A shard has rejected the series of row `number`. `series` is NULL if it left the cache. */
    void (*row_rejected)(struct ingest_request *request, uint32_t number,
                         const struct cached_series *series, const struct answer *response);
    /* A block with rows of the request has failed. NULL: that is an error of the whole request. */
    void (*rows_failed)(const struct block_share *share, const struct answer *response);
    /* Free what the state owns. */
    void (*close)(struct ingest_request *request);
};

/*
 *     OPEN --a row waits--> WAITING --resumed--> OPEN --end of input--> SETTLING --> FINISHED
 *       |                      |                                           ^
 *       |                      '--error--> DOOMED --resumed--> FAILED -----'
 *       '--error---------------------------------------------> '
 *
 * OPEN      Rows are decoded as the input arrives.
 * WAITING   Decoding has paused, and further input is kept.
 * DOOMED    The request failed while it was waiting, and declarations may still be in flight.
 * FAILED    Further input is dropped. A decoder that responds to each row may reopen the request.
 * SETTLING  All input is used up, but some blocks with its rows are still in flight.
 * FINISHED  `done` is called at the end of this iteration of the event loop.
 */
enum ingest_state {
    INGEST_OPEN,
    INGEST_WAITING,
    INGEST_DOOMED,
    INGEST_FAILED,
    INGEST_SETTLING,
    INGEST_FINISHED,
    INGEST_STATES
};

struct ingest_request {
    /* Decoders use these: */
    struct sm state;
    const struct options *settings;
    struct line *row;   /* A buffer for the current row, shared by all requests of the worker. */
    struct bytes input; /* Input that has not been decoded yet. */
    bool input_ended, checking, all_or_nothing;
    /* The encoding of names. With UTF-8, the database name is validated too. */
    enum encoding encoding;
    uint32_t shard;      /* The shard of the row that was stored last. */
    uint64_t held;       /* Bytes counted with ingest_hold(). */
    ingest_done_cb done; /* NULL: the request was abandoned. */
    uint32_t pending;    /* The number of its shares in blocks that have not settled. */
    struct ingest_result result;

    /* The rest belongs to the ingest: */
    const struct ingest_decoder *decoder;
    struct ingest *ingest;
    struct ingest_request *next; /* In the list of waiting or of finished requests. */
    uint64_t resume_ms;          /* When the request leaves the list of waiting requests. */
    void *ctx;
    struct allowance *allowance; /* The client's rate limits; NULL: there are none. */
    uint32_t uncharged_rows;
    uint64_t read_ms;     /* When the node read the oldest input that is not decoded yet. */
    uint64_t read_ms_max; /* The latest time that its deadline allows for that. */
    uint64_t held_ms;     /* As in struct ingest_options. */
    uint64_t time_ms;     /* From its beginning until its first rows' deadline. */
    uint32_t retry_ms;    /* When to retry after an overloaded shard has refused it; 0: none has. */
    bool is_admitted;     /* A shard's queue has taken its first row. */
    uint64_t began_ns;    /* By clk_now_ns(). */
    struct writer_timing *writer; /* As in struct ingest_options. */
    uint64_t deadline_ms;         /* Until when its rows may wait for others; 0: they may not. */
    uint32_t patience_ms;         /* That of its writer. */
    bool lacks_unit, is_stream;   /* As in struct ingest_options. */
    bool has_converted;           /* ingest_fit() has converted one of its values. */
    int64_t now_ns;               /* When its input arrived, by site_time_now(). */
    struct stamps stamps; /* The times of its rows without one. The series are the cache's tags. */
    uint32_t removals;    /* That of the cache, for which those tags are valid. */
    int64_t oldest_ns;    /* Earlier rows are beyond the database's retention. */
    /* The database's index in the worker's schema; UINT32_MAX: it is not there yet. */
    uint32_t database_at;
    struct slice database; /* Points into `database_name`. */
    struct {
        bool is_waiting;    /* A row has been declared, and has no final response yet. */
        uint64_t table;     /* The hash of that row's table key. */
        uint32_t in_flight; /* Counts that row's declaration, and those that were sent ahead. */
        bool met_limit;     /* The names of one of its rows were rejected. */
        /* Why the names of the waiting row were rejected; ERR_OK: they were not. */
        struct err_note refusal;
    } declare;
    struct ingest_conflict conflict; /* That of the last ingest_put(), until ingest_reject(). */
    char database_name[NAME_SIZE_MAX];
};

/* ---- Requests (ingest.c) ------------------------------------------------------------------- */

/** Begin a request, with the decoder's state zeroed. Errors: see `ingest_begin_fn`. */
MUST_CHECK enum err ingest_begin(struct ingest *ingest, const struct ingest_decoder *decoder,
                                 const struct ingest_options *options, ingest_done_cb done,
                                 void *ctx, struct ingest_request **ret_request);

/** The effective settings, including stored ones. Borrowed until other code runs on the worker. */
const struct options *ingest_live_settings(const struct ingest_request *request);

/** Announce a piece of input, and fail the request if it does not fit. False: drop the piece. */
bool ingest_admit(struct ingest_request *request, size_t size, bool last);
/** Append an admitted piece to `input`, and resume the decoder unless the request is waiting. */
void ingest_keep(struct ingest_request *request, struct slice piece);
/** Append a string to `input`, for reader_string(). False: there is no memory. */
MUST_CHECK bool ingest_keep_string(struct ingest_request *request, struct slice string);
/** Remove the first `size` bytes of `input`. */
void ingest_consume(struct ingest_request *request, size_t size);
/** Count the request as holding `bytes` besides its input, instead of the previous amount. */
void ingest_hold(struct ingest_request *request, uint64_t bytes);
/** Call the decoder's `resume`, and then ingest_settle(). */
void ingest_resume(struct ingest_request *request);
/** If all input has been decoded or dropped, wait only for the blocks from now on. */
void ingest_settle(struct ingest_request *request);
/** Let other requests run, and resume this one a millisecond later. */
void ingest_yield(struct ingest_request *request);
/** Fail the whole request. Rows that are already in blocks may still be stored. */
void ingest_fail(struct ingest_request *request, enum err code, const char *text);
/** Reopen a failed request whose error concerned only the current row. */
void ingest_reopen(struct ingest_request *request);
/** Charge the client for the rows since the last call, and for `bytes` of input. */
void ingest_charge(struct ingest_request *request, uint64_t bytes);

/* ---- Rows (ingest_row.c) ------------------------------------------------------------------- */

/** Call this before each run of rows, that is, whenever other code may have run on the worker. */
void ingest_begin_rows(struct ingest_request *request);

/** Look up a series by its head, or return NULL if it is not cached. The result is valid within
 * this run of rows, until a row of another series is put. */
struct cached_series *ingest_series(struct ingest_request *request, struct slice head);
/** The same for up to CACHE_RUN_MAX heads at once, of which an empty one has no series. The results
 * are valid within this run of rows, while ingest_series_version() is what this returns. */
uint32_t ingest_series_run(struct ingest_request *request, const struct slice *heads,
                           uint32_t count, struct cached_series **ret_series);
uint32_t ingest_series_version(const struct ingest_request *request);
/** Look up a series by the `tag` of an earlier result. NULL also if it is of another database. */
struct cached_series *ingest_series_by_tag(struct ingest_request *request, uint64_t tag);
/** The same for any database, which the caller checks later. Meanwhile the series is loaded into
 * the processor's cache. */
struct cached_series *ingest_series_fetch(struct ingest_request *request, uint64_t tag);

/**
 * Validate a row and add it to the block of its shard. If `series` is given, the row needs no table
 * and no tags. `number` identifies the row in `row_rejected` and in its share of the block. Its
 * values may be converted in place, by ingest_fit().
 *
 * Errors  ERR_END: the request is WAITING, and the row must be put again later. Others mean that
 *         the row is not stored; see ingest_is_fatal(). If the client is at its limit for new
 *         series, the request fails and the result is ERR_OK.
 */
MUST_CHECK enum err ingest_put(struct ingest_request *request, struct line *row,
                               struct cached_series *series, uint32_t number);

/** Convert a value to the other type that its field has, by field_fit.h. False: it does not fit, or
 * the decoder `refits`, and so places such values itself. */
bool ingest_fit(struct ingest_request *request, struct line_field *field, unsigned type);

/** The `enum field_type` of a field. 0: this worker does not know it. */
unsigned ingest_field_type(struct ingest_request *request, struct slice table, struct slice field);
/**
 * Make sure that these fields, whose types the worker does not know, have none in the site either.
 *
 * Errors  ERR_END: the request waits for the meta group, and the row has to be offered again.
 *         ERR_NO_MEMORY.
 */
MUST_CHECK enum err ingest_look_up(struct ingest_request *request, struct slice table,
                                   const struct slice *fields, uint32_t count);

/** Whether an error of ingest_put() is no fault of the row, so that a retry may succeed. */
static inline bool ingest_is_fatal(enum err err)
{
    return err == ERR_NO_MEMORY || err == ERR_DISK_FULL || err == ERR_UNAVAILABLE;
}

/** Count `rows` as rejected, and list the error if it is among the first by its `number`.
 * `original` is the input to show with it. */
void ingest_reject(struct ingest_request *request, uint32_t number, enum err code, const char *text,
                   struct slice original, uint32_t rows);

/* ---- Assigned times (ingest_time.c) -------------------------------------------------------- */

/** Get the site's time for a row that shares it with no other. False: it is unknown, and
 * ingest_put() will wait for it. */
MUST_CHECK bool ingest_time_alone(struct ingest_request *request, int64_t *ret_time_ns);

/* ---- Declaring ahead (ingest_types.c) ------------------------------------------------------ */

enum {
    INGEST_AHEAD_MAX =
        256, /* The most declarations that a worker has in flight ahead of their rows. */
    INGEST_AHEAD_FIELDS = 2 * FIELD_COUNT_MAX, /* The most new fields of one preview. */
    INGEST_AHEAD_SLOTS = 2 * INGEST_AHEAD_FIELDS,
};

/** The fields that are declared together. */
struct ingest_ahead {
    uint32_t count; /* The declarations, with that of the row that waits. */
    uint32_t field_count;
    /* A hash table. A slot has the hash of a table and a field, with the type in its low bits. */
    uint64_t fields[INGEST_AHEAD_SLOTS];
};

/** After ERR_END for request->row, a decoder may preview the rows that follow, so that their new
 * fields share a commit with those of that row. Returns false if that would not help now. */
bool ingest_ahead_begin(const struct ingest_request *request, struct ingest_ahead *ahead);
/** Preview a later row, with its table and tags. Returns false if no more rows are wanted. */
bool ingest_ahead_row(struct ingest_request *request, struct ingest_ahead *ahead,
                      const struct line *row);

#endif
