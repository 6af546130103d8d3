/*
 * merge_stage.h - the rows of one slice, copied out of the sources: a stage for each table.
 *
 *     stage of table 3 | series 7: rows in log order | series 9: ... | series 12: ... |
 *                        each in one place: segment_writer.h
 *
 * The rows of a source are scattered over as many places as it has series. So each row is stored as
 * a whole. With a column for each field, every single value would touch another cache line and
 * another page.
 *
 * BUCKETS  If a stage has very many series, and each source only a row or two of each, even that
 *          costs a cache miss for every row. Such a stage is filled in two steps. Neighboring
 *          series share a bucket, to which rows are appended in log order, each with a tag for its
 *          series. Sources are sorted by series, so they append many rows at a time. A bucket fits
 *          the cache of a core, and is sorted there when its first series is taken.
 *
 *              | bucket: 7 9 12 7 12 9 9 ... | bucket: 40 41 44 40 ... |
 *
 * Private to merge*.c.
 */
#ifndef STORAGE_COMPACTION_MERGE_STAGE_H
#define STORAGE_COMPACTION_MERGE_STAGE_H

#include "storage/base/huge.h"
#include "storage/base/key_index.h"
#include "storage/compaction/merge_hidden.h"
#include "storage/compaction/merge_plan.h"
#include "storage/segment/segment_writer.h"

struct merge_stage {
    const struct merge_table *table;
    uint32_t rows;  /* In SEGMENT_FORM_VALUES, here and below, each value counts as a row. */
    uint32_t words; /* How many words a row takes. */
    uint64_t *words_of_rows;
    struct bytes *texts; /* Owned: for each field of the table, the bytes of its strings. */
    bool has_buckets;
    uint32_t end_bucket; /* With buckets: the number after that of the last one. */
    uint16_t *tags;      /* With buckets: each row's position minus its bucket's first. */
};

/** Series of one stage that follow each other. If they are several, their rows fit the cache. */
struct merge_bucket {
    uint32_t first, last; /* Their positions in the catalog. */
    uint32_t series;      /* How many there are. */
    uint32_t start;       /* The first row in the stage. */
    uint32_t next;        /* Where the next row goes. */
};

/** A zeroed struct is valid. */
struct merge_stages {
    struct huge_scratch scratch; /* Rows and tags of all stages; kept from one slice to the next. */
    struct merge_stage *stages;  /* Owned: for the plan's tables from place `first` on. */
    uint32_t first, count;
    struct key_index by_key; /* The table numbers of the stages, by their table keys. */
    /* Owned. By position: where the series' next row goes, or its bucket's number until that is
     * sorted. UINT32_MAX: the series is not in the slice. */
    uint32_t *cursor;
    uint32_t *stage_at; /* Owned, only with mixed sections: by position, the number of its stage. */
    struct merge_bucket *buckets; /* Owned: those of all stages, in the order of the plan. */
    uint32_t bucket_count, bucket_capacity;
    uint64_t *sorted;    /* Owned: the rows of the bucket that was sorted last. */
    uint32_t sorted_end; /* The place in the plan's order after the series of that bucket. */
};

/** Whether a row of the current section, whose series is in the slice, is copied. */
static inline bool merge_stage_takes(const struct merge_slice *slice,
                                     const struct merge_source *source, uint32_t row)
{
    int64_t time_ns = source->times_ns[row];

    return time_ns >= slice->from_ns && time_ns <= slice->to_ns && !merge_hidden_row(source, row);
}

/** Copy the slice's rows, in place of those of the slice before. merge_stage_fini() in any case.
 * ERR_CORRUPT, ERR_NO_MEMORY. */
MUST_CHECK enum err merge_stage_fill(const struct merge_plan *plan, const struct merge_slice *slice,
                                     struct merge_stages *stages);
void merge_stage_fini(struct merge_stages *stages);

/** The rows of one series, in log order. Borrowed until the next series is taken. */
struct merge_series {
    const struct merge_stage *stage;
    uint64_t *rows; /* The taker may reorder them. */
    uint32_t count;
};

/** Take the series at place `at` of the plan's order. Each series of the slice is taken once, in
 * that order. */
struct merge_series merge_stage_take(struct merge_stages *stages, const struct merge_plan *plan,
                                     const struct merge_slice *slice, uint32_t at);

#endif
