/*
 * scribe.h - the rows of one writer as line protocol, at little cost.
 *
 * Thread   That of the writer.
 */
#ifndef LOADGEN_SCRIBE_H
#define LOADGEN_SCRIBE_H

#include "loadgen/workload.h"
#include "storage/base/bytes.h"

/** A short text, which is copied whole: that is faster than a copy of its size. */
struct scribe_piece {
    char text[31];
    uint8_t size;
};

struct scribe {
    const struct workload *workload; /* Borrowed until scribe_fini(). */
    uint32_t writer;
    /* Owned. Table and tags of each series of this writer, made on first use. NULL where series
     * differ only by their number, which then stands between `before` and `after`. */
    char **heads;
    struct scribe_piece before, after;
    struct scribe_piece fields[PLAN_FIELDS_MAX]; /* " name=" or ",name=". */
    uint64_t time_high;                          /* The last time without its last 8 digits. */
    struct scribe_piece time;                    /* A space, and that number. */
};

/** False: no memory, and nothing to free. */
bool scribe_init(struct scribe *scribe, const struct workload *workload, uint32_t writer);
void scribe_fini(struct scribe *scribe);
/** Append the line of a row, with its end. Without memory out->failed is set. */
void scribe_put(struct scribe *scribe, uint64_t row, struct bytes *out);

#endif
