/*
 * millrace_arrow.h - InfluxQL and PromQL queries, and columns in and out as Arrow record batches.
 *
 *     struct millrace_cursor *cursor;
 *     const struct millrace_result *part;
 *
 *     millrace_influxql(m, "SELECT * FROM cpu WHERE time > now() - 1h", NULL, &cursor);
 *     while (millrace_cursor_next(cursor, &part) == MILLRACE_OK)
 *         ... millrace_result_get(part, row, column, &value)
 *     millrace_cursor_close(cursor);
 *
 * millrace_cursor_stream() returns a result as an ArrowArrayStream instead, for any Arrow library.
 * The structures are those of Arrow's C data and C stream interfaces, which need no library.
 *
 * COLUMNS   The time, then "table", then the tags of GROUP BY or the labels, then the selected
 *           columns. "table" is left out if a SELECT names a single table, and for PromQL. A name
 *           that occurs twice gets a suffix: "_1", "_2". The types are timestamp[ns, UTC], float64,
 *           int64, uint64, bool and utf8; tags are dictionaries of utf8 with int32 indexes. Missing
 *           values and tags are null. A stream reads bytes that are not UTF-8 as Latin-1.
 * MEMORY    A batch has up to 65536 rows and about 8 MiB. The node produces rows only as fast as
 *           they are read. Batches and schemas stay valid until they are released, on any thread.
 * QUERIES   A client has one query in flight. Starting another one, or closing the client, ends it:
 *           reading rows that had not arrived by then fails with MILLRACE_CANCELED.
 * FAILOVER  A query is retried at another node if it changes nothing and no rows have arrived.
 *           A single SELECT of raw rows also resumes after its last row, if its node fails or its
 *           reader pauses for long. docs/query/c-library.md has the details.
 * ERRORS    As in millrace.h. The error of a cursor or a stream is also that of its client.
 * THREADS   Using or releasing a cursor or a stream counts as using its client, until the
 *           last result has been read or the query has failed.
 */
#ifndef CLIENT_MILLRACE_ARROW_H
#define CLIENT_MILLRACE_ARROW_H

#include "millrace.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Arrow specifies these layouts and guards, so that any number of headers may define them. */
#ifndef ARROW_C_DATA_INTERFACE
#define ARROW_C_DATA_INTERFACE

#define ARROW_FLAG_DICTIONARY_ORDERED 1
#define ARROW_FLAG_NULLABLE           2
#define ARROW_FLAG_MAP_KEYS_SORTED    4

struct ArrowSchema {
    const char *format, *name, *metadata;
    int64_t flags, n_children;
    struct ArrowSchema **children, *dictionary;
    void (*release)(struct ArrowSchema *schema);
    void *private_data;
};

struct ArrowArray {
    int64_t length, null_count, offset, n_buffers, n_children;
    const void **buffers;
    struct ArrowArray **children, *dictionary;
    void (*release)(struct ArrowArray *array);
    void *private_data;
};
#endif

#ifndef ARROW_C_STREAM_INTERFACE
#define ARROW_C_STREAM_INTERFACE

struct ArrowArrayStream {
    int (*get_schema)(struct ArrowArrayStream *stream, struct ArrowSchema *ret_schema);
    int (*get_next)(struct ArrowArrayStream *stream, struct ArrowArray *ret_batch);
    const char *(*get_last_error)(struct ArrowArrayStream *stream);
    void (*release)(struct ArrowArrayStream *stream);
    void *private_data;
};
#endif

/* ---- Queries ------------------------------------------------------------------------------- */

struct millrace_cursor;

/** Options of a query. Set `size`; any other member that is zero has its default. */
struct millrace_text_options {
    size_t size; /* sizeof(struct millrace_text_options): later versions have more members. */
    const char *consistency; /* "leader" (the default), "linearizable" or "any". */
    /* InfluxQL: instead of `values`, a JSON object, which can also bind names and durations. */
    const char *params;
    /* The timeout for each part of the response. The default is the client's timeout plus 2 s. */
    uint32_t timeout_ms;
    uint32_t plain_tags; /* If 1, tags are utf8 columns instead of dictionaries. */
    /* PromQL: the maximum age of a series' newest sample. The default is the node's setting
     * prometheus.lookback. */
    uint64_t lookback_ms;
    /* If 1, a text that would change anything fails with MILLRACE_DENIED before any of it runs. */
    uint32_t read_only;
    /* InfluxQL: the values of the parameters, such as millrace_string("host", "a") for $host. A
     * string must be UTF-8 without a NUL, and a float must be finite. */
    const struct millrace_value *values;
    size_t value_count;
};

/** Return the highest feature level that the site has reported to this client, which nodes do when
 * it connects to them. */
MILLRACE_API uint32_t millrace_feature_level(const struct millrace *m);

/**
 * Run InfluxQL statements in the client's database, and wait for the start of the response. The
 * error of a single statement is reported with its result. `options` may be NULL.
 *
 * Errors  MILLRACE_INVALID: the text does not parse; MILLRACE_DENIED, MILLRACE_TIMEOUT, ...
 */
MILLRACE_API enum millrace_code millrace_influxql(struct millrace *m, const char *text,
                                                  const struct millrace_text_options *options,
                                                  struct millrace_cursor **ret_cursor);

/**
 * Evaluate a PromQL expression at start_ns, start_ns + step_ns, ... up to end_ns, or, if step_ns
 * is 0, at end_ns alone. Times have a resolution of one millisecond. There is one result, with a
 * row for each sample: its time, its labels and "value".
 */
MILLRACE_API enum millrace_code millrace_promql(struct millrace *m, const char *text,
                                                int64_t start_ns, int64_t end_ns, int64_t step_ns,
                                                const struct millrace_text_options *options,
                                                struct millrace_cursor **ret_cursor);

/**
 * Get the next rows, for millrace_result_get() and the other accessors of millrace.h. Each
 * statement has at least one part, which may have no rows, and all its parts have the same columns.
 *
 * A column's type can differ between parts, but only where a stream would fail or round: a value
 * that does not fit the type of the other rows keeps its own. Strings have their stored bytes, and
 * a NUL follows them. A part has up to 65536 values, and about 1 MiB of text.
 *
 * ret_part  borrowed until the cursor is used again, or closed
 * Returns   MILLRACE_END after the last part of the last statement, or a statement's error, which
 *           ends the query
 */
MILLRACE_API enum millrace_code millrace_cursor_next(struct millrace_cursor *cursor,
                                                     const struct millrace_result **ret_part);
/** Return the number of the statement that the latest part or stream belongs to, from 0. */
MILLRACE_API size_t millrace_cursor_statement(const struct millrace_cursor *cursor);

/**
 * Get the result of the next statement as a stream, which the caller must release. Unread rows of
 * the previous stream are skipped, and that stream fails from then on.
 *
 * Returns  MILLRACE_END after the last statement, or the statement's error. An error that occurs
 *          after the first rows comes from get_next(), as ECANCELED, ETIMEDOUT, ENOMEM or EIO.
 */
MILLRACE_API enum millrace_code millrace_cursor_stream(struct millrace_cursor *cursor,
                                                       struct ArrowArrayStream *ret_stream);
/** Return the error that ended the query, or MILLRACE_OK. */
MILLRACE_API enum millrace_code millrace_cursor_code(const struct millrace_cursor *cursor);
/** Return the warnings of the current result, one on each line. The list is complete with the
 * result's last part, or the end of its stream. The text is borrowed until the cursor or the stream
 * is used again. */
MILLRACE_API const char *millrace_cursor_warnings(const struct millrace_cursor *cursor);
/** Close a cursor, which may be NULL. Once its streams are released too, the node stops the query,
 * unless the query changes data. */
MILLRACE_API void millrace_cursor_close(struct millrace_cursor *cursor);

/**
 * Give all batches of one result the same dictionary in each tag column. At first each batch has
 * its own, and some libraries cannot group or join such batches. Call this function before any
 * other use of the batches.
 *
 * Errors  MILLRACE_INVALID: the batches are not from one result. After MILLRACE_NO_MEMORY or
 *         MILLRACE_LIMIT, they can only be released.
 */
MILLRACE_API enum millrace_code millrace_unify_dictionaries(struct ArrowArray *batches,
                                                            size_t count);

/* ---- Writing ------------------------------------------------------------------------------- */

/** The roles of a stream's columns. Every column that is not named here is a field. */
struct millrace_layout {
    size_t size;       /* sizeof(struct millrace_layout): later versions have more members. */
    const char *table; /* The table that receives the rows. */
    /* The name of the time column, by default "time". It holds timestamps of any unit, dates, or
     * int64 nanoseconds since 1970. */
    const char *time;
    /* The names of the tag columns, which hold strings, integers or booleans. If NULL, the
     * dictionary columns are the tags. */
    const char *const *tags;
    size_t tag_count;
};

/**
 * Write all rows of a stream, as millrace_write() does: millrace_flush() waits for their
 * acknowledgment. The caller still owns the stream.
 *
 * Fields are floats, booleans, strings, binary, integers or decimals, or dictionaries of those.
 * uint64 is stored as unsigned, all other integers as signed. A decimal is an integer if its scale
 * is 0, and a float otherwise. Null and NaN are missing values, a null or empty tag is left out,
 * and a row without any value is skipped. There may be 8192 fields, which are written 1024 at a
 * time.
 *
 * ret_rows  the number of rows that were accepted; always set, and may be NULL
 * Errors    those of millrace_write(), with the row's number; earlier rows were accepted.
 *           MILLRACE_INVALID: an unsuitable column, or a row without a time; MILLRACE_IO: the
 *           stream failed
 */
MILLRACE_API enum millrace_code millrace_write_arrow(struct millrace *m,
                                                     const struct millrace_layout *layout,
                                                     struct ArrowArrayStream *stream,
                                                     uint64_t *ret_rows);

/** Options of an import. Set `size`; any other member that is zero has its default. */
struct millrace_import {
    size_t size; /* sizeof(struct millrace_import): later versions have more members. */
    /* The unit of a time column of integers or floats. If 0, the unit is unknown, and such a column
     * must hold int64 nanoseconds. */
    int64_t unit_ns;
    /* Receives each warning before the rows that it concerns are written, and must not use the
     * client. If it returns anything but 0, the import ends with MILLRACE_CANCELED. If it is NULL,
     * warnings are dropped. */
    int (*warn)(void *ctx, const char *text);
    void *ctx;
    /* If 1, all batches are checked before any is written. If 0, they are checked one at a time. */
    uint32_t in_memory;
};

/**
 * Write a stream as millrace_write_arrow() does, with the safety checks of `millrace import`.
 *
 * A number is converted to the type of an existing field if that type holds it exactly. If the
 * layout's `tags` is NULL, columns that match a tag of the table are tags too, unless they hold
 * floats or also match a field.
 *
 * These fail with MILLRACE_INVALID: a row that would overwrite an earlier row of the stream, one
 * that is too far out of order to be checked batch by batch, and timestamps that plainly have
 * another unit or time zone. Strings that may be meant as tags or numbers cause a warning.
 */
MILLRACE_API enum millrace_code millrace_import_arrow(struct millrace *m,
                                                      const struct millrace_layout *layout,
                                                      const struct millrace_import *options,
                                                      struct ArrowArrayStream *stream,
                                                      uint64_t *ret_rows);

/** The current time for a row, in ns. No other row of this process is given it. Any thread. */
MILLRACE_API int64_t millrace_now(void);

/* ---- Cancellation -------------------------------------------------------------------------- */

/**
 * From now on, call `check` about every 50 ms while the calling thread connects, queries, writes a
 * stream or waits for acknowledgments. If it returns anything but 0, that call ends with
 * MILLRACE_CANCELED, and the client stays usable. Rows that were accepted are still sent.
 *
 * `check` runs on the same thread, and must not use the client. NULL removes it.
 */
MILLRACE_API void millrace_cancel_when(int (*check)(void *ctx), void *ctx);

#ifdef __cplusplus
}
#endif

#endif
