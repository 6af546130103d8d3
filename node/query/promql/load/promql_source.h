/*
 * promql_source.h - the schema and the label names that all loads of one query share.
 *
 * Both depend on the whole expression, so they are determined before the first load.
 *
 * Memory   The job's account. It borrows the tree.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_PROMQL_LOAD_PROMQL_SOURCE_H
#define NODE_QUERY_PROMQL_LOAD_PROMQL_SOURCE_H

#include "node/query/metric_names/metric_finder.h"
#include "node/query/promql/load/promql_spelling.h"

/** Set the first two members, which are borrowed, and zero the rest. Without
 * promql_source_prepare(), such a source serves any selector and converts all tag names. */
struct promql_source {
    const struct metric_scope *scope;
    struct promql_notes *warnings;

    struct metric_lookup lookup;
    struct promql_spelling spelling;
    struct metric_scope resolved; /* With its storage name, once a load has met an unknown name. */
    /* The selectors that may use a metric's own name, and have not been looked up yet. */
    const struct selector **undecided; /* Owned. */
    uint32_t undecided_count;
    struct metric_finder finder; /* It looks up the last of those selectors. */
};

/** Collect the selectors and label names of an expression. Only the memory account can cause an
 * error. */
MUST_CHECK enum err promql_source_prepare(struct promql_source *source, struct job_memory *memory,
                                          const struct promql_node *root);
void promql_source_fini(struct promql_source *source, struct job_env *env);

/** Call this until it returns ERR_OK, before the first load. It has the errors of
 * metric_finder_step(), including ERR_END. */
MUST_CHECK enum err promql_source_step(struct promql_source *source, struct job_env *env,
                                       enum job_next *next);

#endif
