/*
 * influxql_place.h - the place after a row of a response, from which any node can continue it.
 *
 * Shards keep no cursor for raw rows (row_reader.h), so the last row is all the state that an
 * export has. Each piece of its response ends with that place. A client that loses the node, or
 * that paused for too long, sends the statement again with the last place that it received. The new
 * response has the items that would have followed, and no shape.
 *
 * The encoding passes between nodes through the client, so it is part of the protocol. A forged
 * place only makes a statement skip rows, or take another time for now().
 *
 * Thread   Any.
 */
#ifndef NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_PLACE_H
#define NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_PLACE_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"

struct influxql_plan;

struct influxql_place {
    int64_t now_ns;
    uint32_t shape;          /* influxql_place_shape() */
    struct slice table, key; /* Borrowed. The key is that of the row's series (order_key.h). */
    int64_t time_ns;
    uint64_t rows; /* Those of its group so far, as OFFSET and LIMIT count them. */
};

void influxql_place_put(const struct influxql_place *place, struct bytes *out);
/** Decode untrusted bytes. ERR_INVALID. */
MUST_CHECK enum err influxql_place_get(struct slice bytes, struct influxql_place *ret_place);

/** Whether the rest of an export depends on nothing but a place. */
bool influxql_place_suffices(const struct influxql_plan *plan);
/** A checksum of the groups, columns and types of a plan, which wildcards and deletes can
 * change. */
uint32_t influxql_place_shape(const struct influxql_plan *plan);

#endif
