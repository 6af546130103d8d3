/*
 * statement.h - the SELECT statement that reads some outputs, and where its result has them.
 *
 * InfluxQL omits a row or a group that has none of the selected fields, and SQL must not. So a
 * statement also selects row(), unless its condition guarantees one of the selected fields.
 *
 * InfluxQL allows only a field as the argument of an aggregate. So a statement with formulas reads
 * a subquery, which computes a column for each formula and field.
 *
 * The columns of a result are the time, the tags of GROUP BY, and the selected items.
 */
#ifndef CLIENT_POSTGRESQL_STATEMENT_H
#define CLIENT_POSTGRESQL_STATEMENT_H

#include "client/postgresql/partial.h"
#include "client/postgresql/where.h"

/** What to read. */
struct request {
    List *outputs; /* Each is a struct output. */
    const struct where *where;
    struct range range; /* It replaces that of `where`, and is not empty. */
    List *terms;        /* Strings that must hold besides those of `where`. */

    /* Whether Millrace aggregates, by all tags among the outputs.  */
    bool is_aggregated;
    int64 bin_us;             /* 0: one group for the whole range. */
    const Bitmapset *outcome; /* The positions of the tests that are true for these rows. */
    /* A field of the formulas that all these rows have. NULL: the formulas are null. */
    const struct column *operand;

    /* These are for raw rows. */
    int direction;  /* The order of time: 1, -1, or 0 for any. */
    int limit;      /* 0: none. */
    bool by_series; /* The direction and the limit apply within each series. */
};

/** A place in a result: the index of a selected item, or one of these. */
enum { PLACE_NONE = -1, PLACE_TIME = -2, PLACE_GROUP = -3, PLACE_TRUE = -4, PLACE_FALSE = -5 };

/** Where a result has one output. A sum of floats also has the count of its values. */
struct places {
    int value, count;
};

struct statement {
    char *text, *params; /* `params` is NULL if there are none. */
    List *outputs;
    struct places *places; /* One for each output. */
    int item_count;
    int64 from_ns;                /* The start of the request's range. */
    const struct statement *next; /* The one that follows it in `text`, or NULL. */
};

/** Write a statement in the current memory context. */
struct statement *statement_write(struct source *source, const struct request *request);

/** Make the first of several statements run them all, in one snapshot, and return it. They must
 * have the same parameters. */
struct statement *statement_combine(List *statements);

/** Count a statement and those that follow it. */
int statement_count(const struct statement *statement);

#endif
