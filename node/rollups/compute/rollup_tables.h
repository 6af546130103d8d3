/*
 * rollup_tables.h - keeps a table that a continuous query cannot compute from stopping the others.
 *
 * One SELECT computes a step for all tables, and its error does not say which of them is at fault.
 * The step is therefore repeated for half as many, until a single table fails. That one is *left
 * out* for the rest of the query's turn, and the step continues with the tables after it.
 *
 *     a b c d  fails     a b  works     c d  fails     c  fails: left out     d  works
 *
 * Progress is kept by name, because the schema may be looked up again between two attempts.
 *
 * Limits   ROLLUP_TABLES_LEFT_OUT_MAX tables are left out. A further one fails the query.
 * Memory   Only the struct. Nothing is borrowed.
 * Thread   The job's.
 */
#ifndef NODE_ROLLUPS_COMPUTE_ROLLUP_TABLES_H
#define NODE_ROLLUPS_COMPUTE_ROLLUP_TABLES_H

#include "node/rollups/compute/continuous_query.h"

enum { ROLLUP_TABLES_LEFT_OUT_MAX = 64 };

/** A zeroed struct is valid, and stands for all tables. */
struct rollup_tables {
    char done[NAME_SIZE_MAX + 1]; /* The step has covered the tables up to this one; "": none. */
    uint32_t width;               /* The most tables of an attempt; 0: all. */
    /* The current attempt has `count` tables from `first` to `last`. `last` is "" if no
     * further tables follow. */
    char first[NAME_SIZE_MAX + 1], last[NAME_SIZE_MAX + 1];
    uint32_t count;
    char left_out[ROLLUP_TABLES_LEFT_OUT_MAX][NAME_SIZE_MAX + 1];
    uint32_t left_out_count;
    struct err_note error; /* Why the first of them was left out. */
};

/** Leave out the tables in which the query has a condition on a field. Errors: ERR_INVALID if they
 * are too many. */
MUST_CHECK enum err rollup_tables_check(struct rollup_tables *self,
                                        const struct continuous_query *query,
                                        const struct job_schema *schema);

/** Choose the tables of the next attempt. */
void rollup_tables_choose(struct rollup_tables *self, const struct continuous_query *query,
                          const struct job_schema *schema);
/** Whether a table belongs to that attempt, provided that the query reads it. */
bool rollup_tables_has(const struct rollup_tables *self, const char *table);

/** The attempt has succeeded. Returns whether the step has further tables. If not, the next attempt
 * begins a step. */
bool rollup_tables_advance(struct rollup_tables *self);
/** The attempt has failed with the thread's current error. Returns whether another one can help. */
bool rollup_tables_fail(struct rollup_tables *self, enum err err);
/** Let the next attempt begin a step. The tables that were left out stay so. */
void rollup_tables_rewind(struct rollup_tables *self);

/** End the turn. If it has left out tables, replace `error` with one that names them. */
void rollup_tables_end(struct rollup_tables *self, struct err_note *error);

#endif
