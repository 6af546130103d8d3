/*
 * ranges.h - sets of times, as lists of struct range.
 *
 * The ranges of a set are sorted and not empty, and a gap lies between any two. NIL is the empty
 * set. No function changes a set that it is given.
 *
 * Memory   Results are in the current memory context, and may share ranges with the arguments.
 */
#ifndef CLIENT_POSTGRESQL_RANGES_H
#define CLIENT_POSTGRESQL_RANGES_H

#include "client/postgresql/nanos.h"

/** Return the set of one range, which may be empty. */
List *ranges_of(struct range range);

/** Return the set of the times in a list of ranges, which may overlap and be in any order. */
List *ranges_unite(const List *ranges);

List *ranges_intersect(const List *left, const List *right);

/** Return the smallest range that encloses a set. */
struct range ranges_hull(const List *set);

/** Close the narrowest gaps of a set until it has at most `count_max` ranges. */
List *ranges_coarsen(const List *set, int count_max);

#endif
