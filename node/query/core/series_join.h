/*
 * series_join.h - joins the columns of one series into rows, a run at a time.
 *
 *     column 0 --> fill --> transforms --> offset, limit --.
 *     column 1 --> fill --> transforms --> offset, limit --+--> join by timestamp --> close gaps
 *
 * Each of these pipelines is an *input* of the join. The result has a row for every timestamp that
 * any input has. As in InfluxDB, the limit applies to each input separately, so an input that
 * begins later than another can add rows after the other has reached its limit.
 *
 * Memory   It is allocated once, and does not depend on the number of series or windows.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_CORE_SERIES_JOIN_H
#define NODE_QUERY_CORE_SERIES_JOIN_H

#include "client/common/protocol/watermarks.h"
#include "node/query/core/fill.h"
#include "storage/query/transform.h"

struct series_input {
    /* Set by the caller: */
    struct fill fill;
    const struct transform_rule *rules; /* Borrowed. */
    uint32_t rule_count;
    uint32_t start_column;   /* The column of the set that has the fill's start value, or 0. */
    uint32_t unknown_column; /* The one that has its unknown periods (series_unknown.h), or 0. */

    struct transform *transforms;
    int64_t *times_ns; /* Rows `at` to `end` of this array and of `points` wait to be joined. */
    struct points points;
    uint32_t at, end;
    uint64_t skip, left;   /* What remains of the offset and of the limit. */
    uint8_t previous_code; /* The presence code of `previous`, the value that closes a gap. */
    uint64_t previous;
};

struct series_join {
    /* Set by the caller: */
    struct series_input *inputs; /* Borrowed. Input n reads column n of the set. */
    uint32_t input_count;
    uint32_t capacity; /* The maximum number of rows in a run. */
    bool descending;
    uint64_t offset, limit; /* A limit of 0 means no limit. */
    struct fill_rule gaps;  /* FILL_VALUE and FILL_PREVIOUS close the gaps that joining leaves. */

    /* The newest run: */
    uint32_t rows;
    int64_t *times_ns;
    struct points *points; /* One for each input. */
};

/** The start value of an input's fill in a series, or NULL if there is none. */
static inline const struct series_run *series_join_start(const struct series_input *input,
                                                         const struct series *series)
{
    return input->start_column > 0 ? series->columns[input->start_column] : NULL;
}

/** Allocate the join's buffers from the arena. ERR_LIMIT, ERR_BUSY, ERR_NO_MEMORY. */
MUST_CHECK enum err series_join_init(struct series_join *join, struct arena *arena);
/** Start on a series. The set stays borrowed, and must not change. A previous value is not
 * carried beyond the watermarks. */
void series_join_begin(struct series_join *join, const struct series_set *set,
                       const struct series *series, struct watermarks_end watermarks);
/** Compute the next run. This reads at most one run of each input, so the result may be empty.
 * Returns false at the end of the series. */
bool series_join_next(struct series_join *join);

#endif
