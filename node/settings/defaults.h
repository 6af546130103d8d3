/*
 * defaults.h - the defaults that follow the size of the machine (docs/adr/resource-limits.md).
 *
 * Cores count through `workers`, and memory through memory.limit, so those two settings confine a
 * node that shares its machine. budget_apply() lowers the results like configured values, which is
 * how memory decides the sizes. None of these settings has to be equal on the nodes of a site.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_DEFAULTS_H
#define NODE_SETTINGS_DEFAULTS_H

#include "node/settings/options.h"

/* storage.last_bytes: enough for ten million series. */
#define DEFAULTS_LAST_BYTES (UINT64_C(1) << 30)

/** `workers`, for a process that may use `cores` cores and open `files` files. */
uint32_t defaults_workers(const struct options *options, uint32_t cores, uint64_t files);

/** These need `workers` to be set. */
uint32_t defaults_pool_threads(const struct options *options);
uint32_t defaults_queries(const struct options *options);
uint64_t defaults_inflight_bytes(const struct options *options);

/** limits.connections, for a process that may open `files` files. It also needs pool_threads. */
uint32_t defaults_connections(const struct options *options, uint64_t files);

uint64_t defaults_head_bytes(const struct options *options);
/** storage.seal_bytes. It needs storage.head_bytes_max, and whether that was configured. */
uint64_t defaults_seal_bytes(const struct options *options, bool has_given_heads);

#endif
