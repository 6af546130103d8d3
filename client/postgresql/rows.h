/*
 * rows.h - run a statement, and turn its result into the attributes of tuples.
 *
 * Every column of a batch is checked against the type that its output expects, so no response of a
 * node can make PostgreSQL read a value as another type.
 */
#ifndef CLIENT_POSTGRESQL_ROWS_H
#define CLIENT_POSTGRESQL_ROWS_H

#include "client/postgresql/statement.h"

struct rows;

/** Make a reader that uses the source's remote, and ends with the current memory context. */
struct rows *rows_new(struct source *source);

/** Run a statement and those that follow it. They are borrowed until the next call of this function
 * or of rows_stop(). */
void rows_start(struct rows *rows, const struct statement *statement);

/** Store the outputs of the next row at their positions. Values are valid until the next call, and
 * at most as long as the current memory context. Returns false if there is no row. */
bool rows_next(struct rows *rows, Datum *values, bool *nulls);

/** End the statement, if there is one. */
void rows_stop(struct rows *rows);

#endif
