/*
 * budget.h - divides memory.limit into budgets, so that no kind of work can starve the others.
 *
 *     memory.limit | program, threads | kernel | connections, ingest, ..., background: by shares |
 *
 * LIMIT     memory.connections is subtracted first. Here and in memory.h, "limit" means the rest.
 * AVAILABLE Connections may exceed their budget, up to half of memory.limit. What they leave of the
 *           limit is *available*, and the other budgets follow that.
 * SETTINGS  A setting that bounds memory is an upper limit for its budget. budget_apply() lowers it
 *           to the budget's share, so that all code and --print-config see the effective value.
 * REPLICAS  Budgets decide what a node admits, when a leader proposes a seal, and into how many
 *           steps work is split. They never decide the effect of a log entry, so the nodes of a
 *           site may have different limits.
 * Thread    Any.
 */
#ifndef NODE_SETTINGS_BUDGET_H
#define NODE_SETTINGS_BUDGET_H

#include <stdint.h>
#include <stdio.h>

#define BUDGET_LIMIT_MIN (UINT64_C(48) << 20)
/* A 32-bit process has 3 GiB of address space. Half is left for stacks, mapped files and gaps. */
#define BUDGET_LIMIT_MAX (SIZE_MAX > UINT32_MAX ? UINT64_C(64) << 40 : UINT64_C(1536) << 20)

enum { BUDGET_SOCKET_BYTES = 4 * 1024 };

struct options;

enum budget {
    BUDGET_CONNECTIONS,
    BUDGET_FRAMES,
    BUDGET_INGEST,
    BUDGET_INFLIGHT,
    BUDGET_UNAPPLIED,
    BUDGET_HEADS,
    BUDGET_CATALOG,
    BUDGET_SERIES_CACHE,
    BUDGET_LAST_VALUES,
    BUDGET_SEGMENTS,
    BUDGET_RESULTS,
    BUDGET_AGGREGATES,
    BUDGET_POOL,
    BUDGET_COMPACTION,
    BUDGETS
};

/** The limit that is divided into budgets: memory.limit minus memory.connections. */
uint64_t budget_divided(const struct options *options);
/** The memory of one idle connection in bytes, of which BUDGET_SOCKET_BYTES are the kernel's. */
uint32_t budget_connection_bytes(const struct options *options);
/** The most memory that all connections may take, in bytes. */
uint64_t budget_connections_max(const struct options *options);
/** What is available of the limit beside so many connections: at least BUDGET_LIMIT_MIN. */
uint64_t budget_available(const struct options *options, uint64_t connections);

/** The size of a budget in bytes, for a whole node. A limit of 0 stands for BUDGET_LIMIT_MAX. */
uint64_t budget_bytes(uint64_t limit, enum budget budget);
/** The size of one of `parts` equal parts of a budget, up to `most`. 0 parts count as one. */
uint64_t budget_part(uint64_t limit, enum budget budget, uint32_t parts, uint64_t most);
/** How many series a shard may have, but not more than `most`. */
uint32_t budget_series(uint64_t limit, uint32_t most);
/** The name of a budget in metrics and documentation, as a static string. */
const char *budget_name(enum budget budget);

/** The highest mqtt.packet_bytes that the other settings allow. */
uint32_t budget_packet_max(const struct options *options);
/** Lower the settings that exceed their budgets, or what other settings allow. Valid settings stay
 * valid, and a second call changes nothing. */
void budget_apply(struct options *options);
/** Write the budgets as comments of a YAML file. */
void budget_print(uint64_t limit, FILE *out);

#endif
