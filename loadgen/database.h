/*
 * database.h - examines the database of a run: whether it may be loaded, and what its rows take.
 *
 * Generated rows in a production database would cross its uplink, and its size limit would evict
 * real ones. So a database is refused if an uplink sends it, or if it has a table that no workload
 * makes, or rows in another retention policy.
 *
 * Thread   The main one, while no writer runs.
 */
#ifndef LOADGEN_DATABASE_H
#define LOADGEN_DATABASE_H

#include <stdbool.h>
#include <stdint.h>

#include "client/millrace.h"
#include "storage/base/err.h"

struct json_t;

/** Check the database `name`, which `client` uses, given the status of a node. ERR_INVALID says why
 * it is refused, and what to do; ERR_UNAVAILABLE: the site has not told. */
MUST_CHECK enum err database_check(struct millrace *client, const char *name,
                                   const struct json_t *status, bool *ret_is_empty);

/** The sums over all shards, each of which counts once. */
struct database_size {
    uint64_t sealed_rows, bytes;
    uint64_t other_rows; /* In its other retention policies, except that of kept messages. */
    uint64_t runs; /* The series times the segments: each such pair has some bytes of overhead. */
};

/** The size of the database `name`, which `client` uses. It is zeroed if the site does not tell. */
struct database_size database_measure(struct millrace *client, const char *name);

#endif
