/*
 * metric_reader.h - streams the samples that some selectors match, series by series.
 *
 *     schema --metric_finder.h--> fields --a row_reader.h for each of a batch--> merged by labels
 *
 * Each series is returned once. Fields with the same metric name are in the same batch, and the
 * samples that they have for equal labels are merged by time. If one would hide another, or
 * the fields share the name only by accident, the reader fails with ERR_INVALID.
 *
 * Series come in the sort order of Prometheus, applied to the tags as they are stored. With more
 * than one batch, they come name by name, which is the same order unless a label sorts before
 * __name__.
 *
 * Memory   At most about half of the job's account, however many series and samples there are.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_METRIC_NAMES_METRIC_READER_H
#define NODE_QUERY_METRIC_NAMES_METRIC_READER_H

#include "node/query/metric_names/metric_finder.h"
#include "node/query/metric_names/metric_name.h"

struct metric_reader;

struct metric_reader_spec {
    const struct metric_scope *scope; /* Borrowed, as are the selectors. */
    const struct selector *selectors;
    uint32_t selector_count;
    int64_t from_ns, to_ns; /* As in a query. */
    /* Return only the newest sample of each series. The series are then sorted by name, but
     * otherwise in no useful order. */
    bool newest;
    struct metric_lookup *lookup; /* As in struct metric_finder; may be NULL. */
    enum metric_labels labels;
    struct metric_ambiguity ambiguity;
};

struct metric_sample {
    /* Set for the first sample of a series, and otherwise NULL. Borrowed until the next call. */
    const struct range_labels *labels;
    const struct metric_entry *entry; /* Borrowed until the reader is freed. */
    int64_t time_ms;                  /* Rounded down, so it may repeat. */
    uint64_t value;                   /* The bits of a float. */
};

/** Create a reader. Only the memory account can cause an error. */
MUST_CHECK enum err metric_reader_new(struct job_env *env, const struct metric_reader_spec *spec,
                                      struct metric_reader **ret_reader);
void metric_reader_free(struct metric_reader *reader, struct job_env *env); /* NULL is allowed. */
/** The finder of a reader's fields, which is borrowed until the reader is freed. */
const struct metric_finder *metric_reader_finder(const struct metric_reader *reader);

/**
 * Get the next sample.
 *
 * Errors   ERR_END if there is none yet. *next then says how the step has to end, and JOB_DONE
 *          means that there are no more. Also ERR_NOT_FOUND for the database, and the errors of
 *          row_reader.h and metric_finder.h.
 */
MUST_CHECK enum err metric_reader_next(struct metric_reader *reader, struct job_env *env,
                                       struct metric_sample *ret_sample, enum job_next *next);

#endif
