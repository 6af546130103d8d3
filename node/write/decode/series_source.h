/*
 * series_source.h - the float series of a message of remote write or OTLP, one at a time.
 *
 * The *items* of a message are numbered from 1. An item is a series of remote write with its
 * samples, or a *point*: a native histogram, a data point of OTLP, or a resource's target_info. A
 * point becomes series of one sample each (classic_point.h). A histogram that lies outside its
 * bounds has no buckets.
 *
 * Memory   The caller's, and fixed. The message stays borrowed. A copy of a source continues
 *          independently, for as long as the original stays unchanged.
 * Thread   Any.
 */
#ifndef NODE_WRITE_DECODE_SERIES_SOURCE_H
#define NODE_WRITE_DECODE_SERIES_SOURCE_H

#include "node/write/decode/otlp.h"

enum series_item { SERIES_FLOATS, SERIES_POINT, SERIES_TARGET_INFO };

struct series_source {
    struct remote_write_series series; /* The current series, which may have no samples. */
    uint32_t number;                   /* That of its item. */
    enum series_item item;
    uint64_t steps; /* How often the source has advanced. */
    uint64_t work;  /* The bytes that were decoded or produced. The caller may reset it. */

    bool is_otlp;
    uint32_t next_row; /* The row of `point` that follows the current series. */
    struct classic_point point;
    union {
        struct otlp otlp;
        struct {
            struct remote_write position;
            struct remote_write_series histograms; /* Their series, and those that are left. */
            const char *ranges; /* Borrowed: the setting prometheus.histogram_ranges. */
            char head[REMOTE_WRITE_HEAD_MAX];
        } write;
    };
};

/** Go to the start of a message of remote write. */
void series_source_init_write(struct series_source *source, const struct remote_write *start,
                              const char *ranges);
/** Go to the start of a message of OTLP, as in otlp_init(). */
void series_source_init_otlp(struct series_source *source, struct slice message,
                             const char *promote, const char *ranges);

/** Advance to the next series, or return ERR_END. After any other error the item is bad, and
 * `series.samples` has the number of samples that are lost. */
MUST_CHECK enum err series_source_next(struct series_source *source);

/** Set the field and the timestamp of a line from the next sample of the current series, which must
 * exist. Restoring `series` undoes this. Fails with ERR_INVALID. */
MUST_CHECK enum err series_source_sample(struct series_source *source, struct line *line);

/** As remote_write_peek_single(), for the item `number` + 1. Returns 0 for OTLP, and while the
 * current item is not used up. */
static inline size_t series_source_peek_single(const struct series_source *source,
                                               struct line *line)
{
    if (source->is_otlp || source->series.samples > 0 ||
        source->next_row < source->point.row_count || source->write.histograms.histograms > 0)
        return 0;
    return remote_write_peek_single(&source->write.position, line);
}

/** Advance past the item for which series_source_peek_single() has returned `size`. */
static inline void series_source_skip_single(struct series_source *source, size_t size)
{
    source->write.position.rest.at += size;
    source->number++;
    source->steps++;
    source->work += size;
}

/** Skip the rest of the current point, after one of its rows was rejected. Returns the number of
 * rows that were skipped. */
uint32_t series_source_skip_point(struct series_source *source);

#endif
