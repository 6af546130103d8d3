/*
 * relabel.h - a plan node that gives the columns of its input other expressions as their names.
 *
 * PostgreSQL connects plan nodes by comparing expressions. The nodes above an aggregation look for
 * the query's own avg(temp), and would not recognize the quotient of sums that rewrite.h computes.
 * Only a scan can claim to return any expression, so this node is a custom scan.
 */
#ifndef CLIENT_POSTGRESQL_RELABEL_H
#define CLIENT_POSTGRESQL_RELABEL_H

#include "client/postgresql/compat.h"

/** Register the node with PostgreSQL. */
void relabel_install(void);

/** Make a path that computes the target of `rel` for the rows that meet a list of conditions. Both
 * may use only the labels, of which there is one for each column of `input`. */
Path *relabel_path(RelOptInfo *rel, Path *input, List *labels, List *conditions);

#endif
