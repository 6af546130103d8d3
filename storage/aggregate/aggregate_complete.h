/*
 * aggregate_complete.h - tells a scan for first or last values when it can stop.
 *
 * Thread   That of the aggregate.
 */
#ifndef STORAGE_AGGREGATE_AGGREGATE_COMPLETE_H
#define STORAGE_AGGREGATE_AGGREGATE_COMPLETE_H

#include "storage/aggregate/aggregate.h"

/** A group that the aggregate does not have yet. It has no values. */
#define AGGREGATE_COMPLETE_NO_GROUP UINT32_MAX

/** Whether a group has a value of a field that beats all rows beyond `edge_ns`: later ones for
 * `first`, and earlier ones for `last`. A number that is not a field's has none. The query must
 * have no windows. */
bool aggregate_complete_field(const struct aggregate *aggregate, uint32_t group, uint32_t field,
                              int64_t edge_ns);

/** The same for all fields. That is never certain if the query does not list them. */
bool aggregate_complete(const struct aggregate *aggregate, uint32_t group, int64_t edge_ns);

/** The group of a series, which is not added if it does not exist. In a query of several tables,
 * the series must be of query->table. */
uint32_t aggregate_complete_find(struct aggregate *aggregate, const struct key_parts *series);

#endif
