/*
 * filter.h - the SQL conditions that Millrace can help with, as trees.
 *
 * A tree has no NOT, so a comparison that is null in SQL can be treated as false. Whether Millrace
 * can evaluate a tree exactly depends on the values of its operands; where.h decides that.
 */
#ifndef CLIENT_POSTGRESQL_FILTER_H
#define CLIENT_POSTGRESQL_FILTER_H

#include "client/postgresql/scope.h"

enum filter_kind {
    FILTER_AND,
    FILTER_OR,
    FILTER_NULL,    /* tag IS NULL */
    FILTER_PRESENT, /* column IS NOT NULL */
    FILTER_TRUE,    /* boolean_field */
    FILTER_FALSE,   /* NOT boolean_field */
    FILTER_COMPARE, /* column TEST value, for a tag or a field */
    FILTER_ANY,     /* column = ANY (value) */
    FILTER_NONE,    /* column <> ALL (value) */
    /* These occur only as a whole condition. */
    FILTER_TIME,       /* time TEST value */
    FILTER_LOCAL_TIME, /* time AT TIME ZONE zone TEST value */
    FILTER_LOCAL_DATE, /* time::date TEST value */
};

/* The first five are PostgreSQL's strategy numbers for B-trees. */
enum filter_test { TEST_LT = 1, TEST_LE, TEST_EQ, TEST_GE, TEST_GT, TEST_NE };

struct filter {
    enum filter_kind kind;
    List *operands; /* The filters under AND or OR. */
    const struct column *column;
    enum filter_test test;
    struct operand value, zone;
    Oid value_type; /* For an array, the type of its elements. */
};

/** Parse a condition into the current memory context. Returns NULL if only PostgreSQL can
 * evaluate it. */
struct filter *filter_parse(const struct scope *scope, Expr *clause);

#endif
