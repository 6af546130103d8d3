/*
 * metric_list.h - lists the fields of a database whose metric names satisfy some selectors.
 *
 * Matchers for __name__, __table__ and __field__ are evaluated here, against the schema. String
 * fields are not metrics. A field has an own name and a converted name (metric_name.h):
 *
 * - Remote write stores its samples in the field `value`. So the table and the tags of such a field
 *   keep their own names, unless a selector uses the converted name.
 * - A matcher finds any other field by either name. The metric appears under its converted name if
 *   that satisfies the matchers, and otherwise under its own.
 * - Fields that would share a converted name appear under their own names, unless a selector uses
 *   exactly that converted name. Fields that still share a name are one metric (metric_reader.h).
 *
 * Memory   The job's account. Entries borrow from the schema and from the selectors.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_METRIC_NAMES_METRIC_LIST_H
#define NODE_QUERY_METRIC_NAMES_METRIC_LIST_H

#include "node/query/core/job.h"
#include "node/query/metric_names/selector.h"

/** The database that a request reads, and the form in which it wants names. */
struct metric_scope {
    char database[NAME_SIZE_MAX + 1];
    char policy[NAME_SIZE_MAX + 1]; /* The retention policy; empty: the default. */
    const char *plain_tables;       /* Borrowed: the setting prometheus.plain_tables. */
    bool classic;                   /* The client gets converted names wherever possible. */
    bool escapes;                   /* It accepts only classic names, so own ones are escaped. */
    bool both_names; /* A field has an entry for each name that satisfies the matchers. */
};

struct metric_entry {
    char *name; /* Owned. */
    const char *table, *field;
    const struct selector *selector;
    bool converts;    /* Its tags have converted names too. */
    bool by_own_name; /* The selector uses its own name, which is not classic. */
    bool is_alias;    /* `name` is not its own name. */
};

/** How the tags of the entries that convert are to be named. */
enum metric_labels {
    METRIC_LABELS_AS_SELECTED, /* Like the metric in the selector. */
    METRIC_LABELS_CONVERTED,
    METRIC_LABELS_OWN,
};

/** Zeroed, it is empty. */
struct metric_list {
    struct metric_entry *entries; /* Owned. By name; then aliases last, and long tables first. */
    uint32_t count, capacity;
    uint32_t selector_at, table_at, field_at; /* The position at which the search continues. */
    struct pattern *patterns[QUERY_TAGS_MAX]; /* Owned. Compiled on demand, for that selector. */
};

void metric_list_fini(struct metric_list *list, struct job_env *env);

/** Search env->schema for about 5 ms. Returns ERR_END when the list is complete, and ERR_OK if it
 * has to be called again. Regular expressions and the memory account can cause errors. */
MUST_CHECK enum err metric_list_fill(struct metric_list *list, struct job_env *env,
                                     const struct metric_scope *scope,
                                     const struct selector *selectors, uint32_t selector_count);

/** Build a query for the tables that may have series of a selector without a name. Returns false if
 * there is no cheap one. */
bool metric_list_tables_query(const struct metric_scope *scope, const struct selector *selector,
                              struct query *ret_query);
/** Drop the selector's entries whose tables are not in the response to that query. Only the memory
 * account can cause an error. */
MUST_CHECK enum err metric_list_narrow(struct metric_list *list, struct job_env *env,
                                       const struct selector *selector,
                                       const struct job_request *response);

/** Whether the labels of an entry's series get converted names. */
bool metric_list_converts(const struct metric_scope *scope, const struct metric_entry *entry,
                          enum metric_labels labels);
/** Whether two entries are different fields with the same name. */
bool metric_list_clash(const struct metric_entry *one, const struct metric_entry *other);
/** The same, unless one is the form in which remote write stores the other. An agent that changes
 * its output leaves such a pair behind. */
bool metric_list_clash_by_accident(const struct metric_entry *one,
                                   const struct metric_entry *other);
/** Set the error that names two entries of one metric name. Returns ERR_INVALID. */
MUST_CHECK enum err metric_list_refuse_clash(const struct metric_entry *one,
                                             const struct metric_entry *other);

/** Whether a selector can have entries that are `by_own_name`. That is so if it names a metric that
 * is not classic, or if its regular expression for the name is not pure ASCII. */
bool metric_list_may_use_own_name(const struct selector *selector);
/** Whether a matcher is evaluated here rather than by the shards. */
bool metric_list_decides(const struct query_match *matcher);

#endif
