/*
 * remote_write.h - decodes the messages of remote write 1.0 and 2.0 into series and samples.
 *
 *     up{job="a"} 1 @5ms      is the row      up,job=a value=1 5000000
 *
 * The *head* of a series is its labels in the encoding of 1.0, so for that version it is usually
 * not even copied. Equal heads are the same series. A head begins with a newline, so it cannot
 * equal a head of line protocol.
 *
 * Labels may come in any order, and one with an empty value is ignored. All text must be UTF-8. An
 * error inside a series affects only that series.
 *
 * Memory   The caller's. All slices borrow from the message, or from the buffer for a head.
 * Thread   Any.
 */
#ifndef NODE_QUERY_REMOTE_STORAGE_REMOTE_WRITE_H
#define NODE_QUERY_REMOTE_STORAGE_REMOTE_WRITE_H

#include "client/common/formats/line_protocol.h"
#include "node/query/metric_names/metric_name.h"

/* Enough for the encoding of any labels that fit into a series key. */
enum { REMOTE_WRITE_HEAD_MAX = KEY_SIZE_MAX + 1024 };

/* The NaN that the specification reserves to end a series. */
#define REMOTE_WRITE_STALE_BITS UINT64_C(0x7ff0000000000002)

/* The end of the errors that the sender's configuration can cure. */
#define REMOTE_WRITE_ADVICE ": fix it with write_relabel_configs"

/** A position in a message. A copy of it continues independently. */
struct remote_write {
    struct reader rest;
    unsigned version; /* 1 or 2. */
    uint32_t symbol_count;
    const struct slice *symbols;
};

struct remote_write_series {
    struct slice head;
    struct reader rest; /* Has the samples and histograms that were not read yet. */
    uint32_t samples;   /* The number of those samples. */
    uint32_t histograms;
    uint32_t exemplars; /* Only those of 2.0. */
};

/** Check the outer fields of a decompressed message, and count its symbols. Fails with
 * ERR_INVALID. */
MUST_CHECK enum err remote_write_open(struct slice message, unsigned version,
                                      struct remote_write *ret_write);
/** Collect the symbols, if there are any, before the first series. `buffer` must have space for
 * symbol_count of them. */
void remote_write_symbols(struct remote_write *write, struct slice *buffer);

/** Read the next series, or return ERR_END. After ERR_INVALID or ERR_LIMIT, the series is bad and
 * only its counts are set. */
MUST_CHECK enum err remote_write_next(struct remote_write *write,
                                      char buffer[REMOTE_WRITE_HEAD_MAX],
                                      struct remote_write_series *series);
/**
 * The fast path for what Prometheus sends: a series of 1.0 that consists of labels and one sample.
 * It sets the head, field and timestamp of a line exactly as remote_write_next() and
 * remote_write_sample() would, but does not advance. The labels are skipped, not decoded.
 *
 * Returns  The bytes that the series takes in `rest`. 0: the next field has any other form.
 */
size_t remote_write_peek_single(const struct remote_write *write, struct line *line);
/** Read one field of a head. Fails with ERR_INVALID or ERR_LIMIT. */
MUST_CHECK enum err remote_write_label(struct slice message, struct tag *tag);
/** Set the head, table and tags of a line. After ERR_INVALID or ERR_LIMIT, only the table is set,
 * and it may be empty. */
MUST_CHECK enum err remote_write_labels(struct slice head, struct line *line);
/** Set the field and timestamp of a line from the next sample, which must exist. Fails with
 * ERR_INVALID. */
MUST_CHECK enum err remote_write_sample(struct remote_write_series *series, struct line *line);
/** Return the next native histogram, which must exist. This skips samples, so use a copy. */
struct slice remote_write_histogram(const struct remote_write *write,
                                    struct remote_write_series *series);

/** Convert a timestamp. Fails with ERR_INVALID. */
MUST_CHECK enum err remote_write_time(int64_t time_ms, int64_t *time_ns);

/** Give a line the one field of a sample. The caller sets its timestamp. */
static inline void remote_write_set_value(struct line *line, uint64_t bits)
{
    line->has_time = true;
    line->field_count = 1;
    /* For a compound literal, gcc clears the field with an instruction that is slow to start. */
    line->fields[0].name = slice_from_text(REMOTE_WRITE_FIELD);
    line->fields[0].type = FIELD_FLOAT;
    line->fields[0].is_inferred = false;
    line->fields[0].bits = bits;
    line->fields[0].text = (struct slice){NULL, 0};
}

#endif
