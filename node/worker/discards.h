/*
 * discards.h - the unread rows that were dropped with a database or a retention policy.
 *
 * A drop also removes the positions of uplinks and subscriptions, which would otherwise count those
 * rows as lost. So each node remembers what its own replicas have dropped.
 *
 * LIMITS   Each is a REPORT_DISCARD (report_table.h), which has the latest. The log has all.
 * Thread   Any.
 */
#ifndef NODE_WORKER_DISCARDS_H
#define NODE_WORKER_DISCARDS_H

#include "storage/base/types.h"
#include "storage/block/mark_request.h"

enum { DISCARDS_SHARDS_MAX = 1024 };

struct discard {
    char database[NAME_SIZE_MAX + 1], name[MARK_NAME_MAX + 1];
    enum mark_kind kind;
    uint64_t rows;                           /* An estimate. */
    int64_t oldest_ns;                       /* The earliest timestamp of those rows. */
    uint8_t shards[DISCARDS_SHARDS_MAX / 8]; /* A bit for each shard that is already counted. */
};

/** Add the backlog of a mark in one shard. `drop` is the number of the drop, which is the same in
 * all shards. Returns false if it was added before. */
bool discards_add(const struct mark_key *key, uint64_t drop, uint32_t shard,
                  const struct mark_backlog *backlog);
/** The number of rows in all discards since the process started. */
uint64_t discards_total(void);

#endif
