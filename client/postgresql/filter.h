/*
 * filter.h - the SQL conditions that Millrace can help with, as trees.
 *
 * A tree has no NOT, so a comparison that is null in SQL can be treated as false. Whether Millrace
 * can evaluate a tree exactly depends on the values of its operands; where.h decides that. It never
 * can if the tree has a trend or an unknown part, which only enclose the rows.
 */
#ifndef CLIENT_POSTGRESQL_FILTER_H
#define CLIENT_POSTGRESQL_FILTER_H

#include "client/postgresql/tag_test.h"
#include "client/postgresql/trend.h"

enum filter_kind {
    FILTER_AND,
    FILTER_OR,
    FILTER_NULL,     /* tag IS NULL */
    FILTER_PRESENT,  /* column IS NOT NULL */
    FILTER_TRUE,     /* boolean_field */
    FILTER_FALSE,    /* NOT boolean_field */
    FILTER_COMPARE,  /* column TEST value, for a tag or a field */
    FILTER_ANY,      /* column = ANY (value) */
    FILTER_NONE,     /* column <> ALL (value) */
    FILTER_TAG,      /* any other test of one tag */
    FILTER_UNKNOWN,  /* any other condition; only under AND */
    FILTER_TIME,     /* time TEST value, for the column or a trend; never TEST_NE */
    FILTER_ANY_TIME, /* time TEST ANY (value), likewise */
};

/* The first five are PostgreSQL's strategy numbers for B-trees. */
enum filter_test { TEST_LT = 1, TEST_LE, TEST_EQ, TEST_GE, TEST_GT, TEST_NE };

struct filter {
    enum filter_kind kind;
    List *operands;              /* The filters under AND or OR. */
    const struct column *column; /* NULL for AND, OR, a trend and an unknown condition. */
    struct trend *trend;
    struct tag_test *tag_test;
    enum filter_test test;
    struct operand value;
    Oid subject_type; /* That of the column or the trend. */
    Oid value_type;   /* For an array, the type of its elements. */

    /* Whether the tree has a condition on the time, and one on anything else. */
    bool has_time, has_rest;
    /* Whether those of that sort alone can reject a row. Under OR, each operand needs one. */
    bool limits_time, limits_rest;
    bool has_unknown;
};

/** Parse a condition into the current memory context. Returns NULL if only PostgreSQL can
 * evaluate it. */
struct filter *filter_parse(const struct scope *scope, Expr *clause);

#endif
