/*
 * wide_tables.h - which shards cannot compact, because a table has more fields than a segment holds
 *                 (WIDE in storage/compaction/merge.h), for the status.
 *
 * Owner    There is one set of flags for the process.
 * Thread   Any. The atomics are relaxed, since they publish nothing else.
 */
#ifndef NODE_WORKER_WIDE_TABLES_H
#define NODE_WORKER_WIDE_TABLES_H

#include <stdbool.h>
#include <stdint.h>

/** Record whether such a table blocks the next compaction of this node's replica. */
void wide_tables_publish(uint32_t shard, bool blocks);
bool wide_tables_block(uint32_t shard);

#endif
