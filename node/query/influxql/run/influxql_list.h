/*
 * influxql_list.h - lists the tables, tags, tag values or series that shards know, sorted and
 * distinct.
 *
 *     sources --a batch at a time--> values and series, in sorted pages (list_page.h)
 *                                '--> whole lists, from the index or from counts --> sorted here
 *                                       '--too large--> the first row of each, by row_reader.h
 *
 * Values and series take the second way if they have time bounds.
 *
 * The sources are sorted by table name and tag. Sources with equal names, which are the same table
 * in several policies, form a *group*, and each group yields one list. With time bounds, a list has
 * only the items that have rows within them.
 *
 * Memory   There may be any number of values and series. Lists of tables and of tags must fit.
 * Thread   The job's.
 */
#ifndef NODE_QUERY_INFLUXQL_RUN_INFLUXQL_LIST_H
#define NODE_QUERY_INFLUXQL_RUN_INFLUXQL_LIST_H

#include "node/query/influxql/plan/influxql_where.h"

enum influxql_list_kind {
    /* The tables of the sources' databases, as one group. WHERE must be empty. */
    INFLUXQL_LIST_TABLES,
    INFLUXQL_LIST_TAGS, /* Times are ignored. */
    INFLUXQL_LIST_ANY,  /* A single "" if there is any series. */
    INFLUXQL_LIST_VALUES,
    INFLUXQL_LIST_SERIES, /* Series keys, as in line protocol. */
};

struct influxql_list_source {
    const struct job_table *table;
    const char *tag; /* For INFLUXQL_LIST_VALUES; else "". */
};

/** What to list. Everything is borrowed until the list is freed. Each name in `where` is taken to
 * be a tag. */
struct influxql_list_plan {
    const struct influxql_job *with;
    const struct influxql_where *where;
    enum influxql_list_kind kind;
    const struct influxql_list_source *sources;
    uint32_t count;
    uint64_t limit; /* The caller reads at most so many items of a group. 0: any number. */
};

struct influxql_list_item {
    /* The item's group, or NULL if this call has no item. */
    const struct influxql_list_source *sources;
    uint32_t count;
    struct slice text; /* Borrowed until the next call. */
};

struct influxql_list;

/** Create a list. The errors are those of job_memory.h. */
MUST_CHECK enum err influxql_list_new(const struct influxql_list_plan *plan,
                                      struct influxql_list **ret_list);
void influxql_list_free(struct influxql_list *list); /* NULL is allowed. */

/** Advance the list. `next` becomes JOB_MORE, usually with an item; JOB_REQUEST or JOB_PAUSE, which
 * must end the step; or JOB_DONE. Both outputs are always set. The errors are those of
 * influxql_where_put() and row_reader_read(). */
MUST_CHECK enum err influxql_list_next(struct influxql_list *list, struct influxql_list_item *item,
                                       enum job_next *next);
/** Skip the rest of the last item's group. */
void influxql_list_skip(struct influxql_list *list);

#endif
