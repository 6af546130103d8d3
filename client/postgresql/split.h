/*
 * split.h - one aggregation as several statements, each of which reads other rows.
 *
 * InfluxQL has neither CASE nor FILTER. A *test* is a condition on fields within an aggregate or a
 * grouping key. The scan sends a statement for each *outcome*, which says which tests are true, so
 * that every test has one value within a group:
 *
 *     WHERE temp > 80
 *     WHERE (temp > 80) = false        This includes the rows without the field.
 *
 * With formulas (formula.h), the rows are first divided into three parts:
 *
 *     those that pass all guards       aggregated, with a subquery that computes the formulas
 *     those with none of the fields    aggregated; the formulas are null
 *     all others                       read as raw rows
 *
 * The statements go in one request, WITH SNAPSHOT, so each row is in exactly one of them, even
 * while it is being overwritten. A site that lacks that clause gets one statement for the raw rows.
 */
#ifndef CLIENT_POSTGRESQL_SPLIT_H
#define CLIENT_POSTGRESQL_SPLIT_H

#include "client/postgresql/statement.h"

struct split;

/** Whether a condition can be a test. */
bool split_is_test(const struct scope *scope, Expr *condition);

/** Prepare for the tests among the outputs of a scan, in the current memory context. */
struct split *split_new(const struct scope *scope, List *outputs, PlanState *scan);

/** Combine the statements for an aggregating request, in the current memory context. If Millrace
 * cannot evaluate all tests and formulas exactly, that is one statement for the raw rows. */
struct statement *split_write(const struct split *split, struct source *source,
                              const struct request *request);

#endif
