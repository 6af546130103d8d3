/*
 * line_run.h - stores many lines of line protocol together, as a run of rows (ingest_run.h).
 *
 *     lines --> their heads --> their series, all at once --> values --> columns of the blocks
 *
 * The run reads a line itself if its series has an ID, and its fields are numbers or booleans whose
 * names and types are cached. It compares names instead of parsing them. It accepts only valid
 * lines, and finds in them exactly what the parser would. It stops at any other line, which the
 * decoder then parses and passes to ingest_put(), so each error has only one source.
 *
 *     line_run_begin(&run, ...)
 *     while (line_run_put(&run, ...), run.at < run.count)
 *         line_run_parse(&run, ...), ingest_put(...), run.at++
 *
 * Memory   A run borrows its lines. It lasts until other code runs on the worker.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_DECODE_LINE_RUN_H
#define NODE_WRITE_DECODE_LINE_RUN_H

#include "client/common/protocol/binary_rows.h"
#include "node/write/ingest/ingest_decoder.h"

enum { LINE_RUN_MAX = CACHE_RUN_MAX };

struct line_run {
    struct ingest_request *request;
    const struct slice *lines; /* Each is one line, with or without its newline. */
    uint32_t count;
    uint32_t at;            /* The next line. The decoder advances it past those that it handles. */
    uint32_t cache_version; /* That for which `series` is valid. */
    struct slice heads[LINE_RUN_MAX];           /* Empty: the head has to be parsed. */
    struct cached_series *series[LINE_RUN_MAX]; /* NULL: it was not found. */
};

/** How a decoder numbers its rows. A block can fail at any row, so this is kept up to date. */
struct line_run_numbers {
    uint32_t *next;   /* The number of the next row, as for ingest_put(). */
    uint16_t *shards; /* The shard of each row is stored here, by its number. It may be NULL. */
};

/** Find the series of up to LINE_RUN_MAX lines, after ingest_begin_rows(). */
void line_run_begin(struct line_run *run, struct ingest_request *request, const struct slice *lines,
                    uint32_t count);

/** Store lines from `at` on, up to the first that needs the parser. With `stamps`, lines without a
 * timestamp get theirs from ingest_time_alone(). `parser` has the unit of time and the limit. */
void line_run_put(struct line_run *run, const struct line_parser *parser, bool stamps,
                  struct line_run_numbers numbers);

/** Like line_parser_next(), into the request's `row`. If the parser is at line `at`, and that has a
 * cached series, its table and tags are not parsed again, and *ret_series is the cache entry.
 * Otherwise that is NULL. */
MUST_CHECK enum err line_run_parse(struct line_run *run, struct line_parser *parser,
                                   struct cached_series **ret_series);

/* ---- Binary rows --------------------------------------------------------------------------- */

enum { LINE_RUN_HEAD_BYTES = 8192 };

/** A run of binary rows. Its lines have only the head of each row, and a space. */
struct line_run_binary {
    struct line_run run;
    const struct binary_rows *rows;
    uint32_t first; /* The row of line 0. */
    struct slice lines[LINE_RUN_MAX];
    char text[LINE_RUN_HEAD_BYTES];
};

/** Begin a run at row `first`. It has at least one row, and at most `count`. */
void line_run_begin_binary(struct line_run_binary *binary, struct ingest_request *request,
                           const struct binary_rows *rows, uint32_t first, uint32_t count);
/** As line_run_put(), up to the first row that the decoder has to turn into a line. */
void line_run_put_binary(struct line_run_binary *binary, const struct line_parser *parser,
                         struct line_run_numbers numbers);

#endif
