/*
 * where.h - filters and the values of their operands as the WHERE clause of an InfluxQL statement.
 *
 * The clause selects every row that the filters accept. A comparison that InfluxQL cannot express,
 * or that exceeds a limit of its statements, is left out. The clause then selects more rows, and
 * the caller must evaluate the SQL condition itself.
 *
 * A user's text is a bind parameter. Only spellings in Latin-1, which JSON cannot hold, are quoted.
 *
 * Memory   Everything is in the current memory context.
 */
#ifndef CLIENT_POSTGRESQL_WHERE_H
#define CLIENT_POSTGRESQL_WHERE_H

#include "client/postgresql/filter.h"
#include "client/postgresql/nanos.h"
#include "client/postgresql/source.h"

struct where {
    List *ranges;       /* The set of times (ranges.h). Each range needs a statement. */
    struct range range; /* It encloses them. If it is empty, no row can match. */
    List *terms;        /* Strings, all of which must hold. */
    List *params;       /* Strings: the members of the JSON object of parameters. */
    Bitmapset *present; /* The attribute numbers of fields that every matching row has. */

    /* The other members are private. */
    struct source *source;
    PlanState *scan;
    int comparisons, field_comparisons, patterns; /* How many the terms have. */
    size_t params_size;
    bool is_exact; /* Nothing of the current filter has been left out. */
};

/** Start a clause that selects all rows. `scan` evaluates operands. */
void where_init(struct where *where, struct source *source, PlanState *scan);

/** Exclude the times that are not in a set. */
void where_restrict(struct where *where, const List *ranges);

/** Add a filter. Returns whether the clause selects only rows that the filter accepts. */
bool where_add(struct where *where, struct filter *filter);

/** Whether one request may have the clause this many times. */
bool where_fits(const struct where *where, int count);

#endif
