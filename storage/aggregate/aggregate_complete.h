/*
 * aggregate_complete.h - tells a scan for first or last values when it can stop.
 *
 * Thread   That of the aggregate.
 */
#ifndef STORAGE_AGGREGATE_AGGREGATE_COMPLETE_H
#define STORAGE_AGGREGATE_AGGREGATE_COMPLETE_H

#include "storage/aggregate/aggregate.h"

/** Whether a group has a value for each field that beats all rows beyond `edge_ns`: later ones for
 * `first`, and earlier ones for `last`. The query must list its fields and have no windows. */
bool aggregate_complete(const struct aggregate *aggregate, uint32_t group, int64_t edge_ns);

/** The same for the group of a series, which is not added if it does not exist. */
bool aggregate_complete_series(struct aggregate *aggregate, const struct key_parts *series,
                               int64_t edge_ns);

#endif
