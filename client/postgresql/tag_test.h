/*
 * tag_test.h - any condition on one tag, as the list of the values that pass it.
 *
 * Regular expressions, case and order differ between PostgreSQL and Millrace, so none of them is
 * translated. A tag has few values, though. PostgreSQL tests each of them itself.
 *
 * That includes values whose rows the query never sees. So a test may call only functions that
 * cannot fail for some values, unlike `device::int > 5`.
 */
#ifndef CLIENT_POSTGRESQL_TAG_TEST_H
#define CLIENT_POSTGRESQL_TAG_TEST_H

#include "client/postgresql/scope.h"
#include "client/postgresql/source.h"

struct tag_test {
    const struct column *tag;

    /* These are the result of tag_test_run(), and last until its next call. */
    List *passing; /* Strings. */
    bool passes_null;

    /* The other members are private. */
    struct operand condition; /* A CaseTestExpr stands for the tag. */
    bool has_parameter;       /* It can change between the runs of a scan. */
    bool has_run;
    List *values; /* Strings: all that the tag had at the first run, if `is_listed`. */
    bool is_listed;
};

/** Parse a condition into the current memory context. Returns NULL if it is no such test. */
struct tag_test *tag_test_parse(const struct scope *scope, Expr *clause);

/** Find the values that pass. The first call uses the source's remote. Returns false if there are
 * too many to be worth a list. */
bool tag_test_run(struct tag_test *test, struct source *source, PlanState *scan);

#endif
