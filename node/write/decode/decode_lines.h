/*
 * decode_lines.h - a request whose input is line protocol, in pieces that may end anywhere.
 *
 * Lines are parsed in place. Only an incomplete last line is kept, or the text that arrives while a
 * line waits for its types. The text is UTF-8, UTF-16 with a byte order mark, or as configured.
 *
 * Errors   An invalid line is rejected alone, and is identified by its number. With
 *          `all_or_nothing`, the whole text is kept and validated before any of it is stored.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_DECODE_DECODE_LINES_H
#define NODE_WRITE_DECODE_DECODE_LINES_H

#include "node/write/ingest/ingest.h"

struct answer;
struct cached_series;
struct line_parser;

/** An `ingest_begin_fn`. The text follows with ingest_input(). */
MUST_CHECK enum err decode_lines_begin(struct ingest *ingest, const struct ingest_options *options,
                                       ingest_done_cb done, void *ctx,
                                       struct ingest_request **ret_request);

/* ---- For other decoders of line protocol --------------------------------------------------- */

/** Initialize a parser with the options and limits of a request. */
void decode_lines_parser(const struct ingest_request *request, const struct ingest_options *options,
                         struct line_parser *parser);
/** A decoder's `row_rejected`. The line is gone by then, so the error shows its table and tags. */
void decode_lines_row_rejected(struct ingest_request *request, uint32_t number,
                               const struct cached_series *series, const struct answer *response);

#endif
