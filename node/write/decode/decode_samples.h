/*
 * decode_samples.h - a request whose input is a message of Prometheus's remote write, or of OTLP.
 *
 * The input is kept until its end, and then decompressed or transcoded. Each sample of its series
 * (series_source.h) becomes a row. In the result, the first error has the number
 * of an item as its `line` and the name of its metric as `original`. An error with the number 0
 * concerns the message as a whole.
 *
 * TYPES    Each metric is a table, and a new sender brings thousands. While one waits for its type,
 *          those after it are declared too, so that hundreds share a commit.
 * FAIRNESS A large message is stored over several iterations of the event loop, and waits for its
 *          own blocks while memory is short.
 * DRY RUN  Nothing is stored or declared. The result lists the first rows, in Prometheus's text
 *          format, and counts those that passed the checks as accepted.
 * Errors   Nothing is stored after ERR_INVALID: the message is malformed; ERR_TOO_LARGE: it will
 *          never fit; ERR_BUSY: it does not fit now.
 * Memory   The message, its symbols and a byte for each point count against the ingest's budget.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_DECODE_DECODE_SAMPLES_H
#define NODE_WRITE_DECODE_DECODE_SAMPLES_H

#include "node/write/ingest/ingest.h"

/** An `ingest_begin_fn`. The message follows with ingest_input(). It is OTLP if the options have no
 * version of remote write. */
MUST_CHECK enum err decode_samples_begin(struct ingest *ingest,
                                         const struct ingest_options *options, ingest_done_cb done,
                                         void *ctx, struct ingest_request **ret_request);

#endif
