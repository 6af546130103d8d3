/*
 * scan.h - the executor's callbacks: from a plan and its parameters to statements and tuples.
 *
 * The plan is an offer. When a scan starts, it evaluates the operands and takes as much of the
 * offer as it can prove to be correct:
 *
 *     finding                                        consequence
 *     a condition is not expressed exactly           the scan rechecks it, and sends no limit
 *     ... and it varies within a series or a bin     the scan reads all raw rows
 *     the site is old, or a bucket is unknown        the scan returns raw rows, and no groups
 */
#ifndef CLIENT_POSTGRESQL_SCAN_H
#define CLIENT_POSTGRESQL_SCAN_H

#include "client/postgresql/compat.h"

void scan_begin(ForeignScanState *node, int flags);
TupleTableSlot *scan_next(ForeignScanState *node);

/** The callback RecheckForeignScan, which runs after a concurrent update of a local row. */
bool scan_recheck(ForeignScanState *node, TupleTableSlot *slot);

/** Let the next call of scan_next() start over, with the parameters that it finds. */
void scan_restart(ForeignScanState *node);

void scan_end(ForeignScanState *node);

/** Show the statements that ran last, or that would run if no parameter is needed for them. With
 * ANALYZE, also count those of all runs, and their rows. */
void scan_explain(ForeignScanState *node, ExplainState *state);

#endif
