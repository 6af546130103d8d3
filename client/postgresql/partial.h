/*
 * partial.h - the aggregates that Millrace can compute in part, and their transition states.
 *
 * A scan returns the state that PostgreSQL's own aggregate would have after some rows, in the form
 * in which a parallel worker passes it on. PostgreSQL combines the states and finalizes them.
 *
 * A single row has a state too. So a scan can always fall back to raw rows, and the plan does not
 * depend on the site's version or on the values of parameters.
 */
#ifndef CLIENT_POSTGRESQL_PARTIAL_H
#define CLIENT_POSTGRESQL_PARTIAL_H

#include "client/postgresql/scope.h"

enum partial_kind {
    PARTIAL_NONE, /* The column itself. */
    PARTIAL_COUNT,
    PARTIAL_SUM,
    PARTIAL_MEAN,
    PARTIAL_MIN,
    PARTIAL_MAX,
    PARTIAL_FIRST,
    PARTIAL_LAST,
};

/** What one attribute of the scan's tuples holds. */
struct output {
    int position; /* In the tuple, from 0. */
    enum partial_kind kind;
    const struct column *column; /* count(*) counts the time. */
};

/** What Millrace has computed from some values, of which at least one is not null. */
struct partial {
    Datum value; /* The sum of integers is a numeric; all else has the column's type. */
    int64 count;
    TimestampTz time; /* That of the first or last value. */
};

/** Return an output for each column, at its place in the table's own tuples. */
List *partial_all_columns(const struct table *table);

/** Set the kind and column of an output. Returns false if Millrace cannot compute the call. */
bool partial_parse(const struct scope *scope, const Aggref *call, struct output *output);

/** Return the transition state for an output, in the current memory context. */
Datum partial_state(const struct output *output, const struct partial *partial);

#endif
