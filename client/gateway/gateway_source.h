/*
 * gateway_source.h - the life cycle of each kind of work that a gateway does.
 *
 * A module such as gateway_modbus.c exports one set of operations. gateway_run.c drives them all,
 * without knowing any:
 *
 *     create --> change --> flows, metrics, log, follow --> change ... --> free
 *
 * FLOWS    A source must prove its progress with records (client/common/protocol/flow.h): one for
 *          each bus, server, job, port or uplink, and one for each of its parts that fails alone.
 *          It says only what it knows itself. gateway_writer_complete() then adds the losses of its
 *          feed, and whether the site stores its values. A thread that hangs must not look healthy,
 *          so compute `quiet_ms` in `flows`, from a time that the thread keeps.
 * PROOF    A new holder of a lease has a fresh patience, so the site ends a problem only on proof:
 *          FLOW_IDLE, or FLOW_WORKING with `has_succeeded`. That member is false from a start or a
 *          takeover until the first success after it. Healthy parts have no records, so it also
 *          stays false until each device or target has either worked or been reported. Work that
 *          has not been tried is never FLOW_IDLE.
 * OFF      While a machine with `may_be_off` is unreachable, its source has nothing to do and loses
 *          nothing. Any other failure of it is reported, once it has outlasted a shutdown or boot.
 * ORDER    Each operation runs for the sources in the order of gateway_run.c's list. Only `free`
 *          runs in reverse order. The writer outlives all sources.
 * Thread   `create`, `change`, `log` and `free` run on the main one. The others run on any, but
 *          never during one of those four, except `log`.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_SOURCE_H
#define CLIENT_GATEWAY_GATEWAY_SOURCE_H

#include <stdio.h>

#include "client/common/protocol/gateway_flows.h"
#include "client/gateway/gateway_config.h"
#include "client/gateway/gateway_writer.h"

enum {
    /* How long a source may lack progress before it is a problem, unless its intervals are long.
     * An election, a takeover and a reload all take less. */
    GATEWAY_SOURCE_PATIENCE_MS = 30000,
};

/** The patience of a source that works at intervals. */
static inline uint64_t gateway_source_patience(int64_t every_ns)
{
    return GATEWAY_SOURCE_PATIENCE_MS + 2 * (uint64_t)(every_ns / 1000000);
}

/** Pass on the warning of a part that works. `whole` is the record of its flow. `count` begins at 0
 * for each flow, and limits the records. */
static inline void gateway_source_warn(const struct flow *whole, const char *part,
                                       const char *warning, uint32_t *count, flow_fn take,
                                       void *ctx)
{
    bool is_rest = *count == GATEWAY_FLOWS_PARTS_MAX;
    struct flow flow;

    if ((*count)++ > GATEWAY_FLOWS_PARTS_MAX)
        return;
    flow_init(&flow, whole->kind, whole->database, whole->name);
    (void)snprintf(flow.part, sizeof flow.part, "%.*s", FLOW_NAME_MAX, is_rest ? "(others)" : part);
    flow.has_succeeded = true;
    flow.patience_ms = whole->patience_ms;
    flow_set_text(flow.warning, "%s", is_rest ? "more of its parts have warnings" : warning);
    take(ctx, &flow);
}

/** What a source gets from its gateway. It is borrowed until the source is freed. */
struct gateway_host {
    struct gateway_writer *writer;
    const char *name;            /* The machine's. */
    gateway_exporter_fn metrics; /* Writes those of the whole gateway. It waits during a change. */
    void *ctx;                   /* For `metrics`. */
};

/** `metrics`, `log` and `follow` may be NULL. `source` is the result of `create`. */
struct gateway_source_ops {
    /* Create it without any work. Returns NULL if memory is short. */
    void *(*create)(const struct gateway_host *host);
    /* Do the work of `config` from now on. It is borrowed until the next change that succeeds, or
     * until `free`. An unreachable site or device is no error. After an error, some work may be
     * left undone. */
    enum err (*change)(void *source, const struct gateway_config *config);
    /* Pass its records to `take`. The parts of a flow follow it. */
    void (*flows)(void *source, flow_fn take, void *ctx);
    /* Append its metrics (gateway_metrics.h). */
    void (*metrics)(void *source, struct bytes *out);
    /* Log its counters. */
    void (*log)(void *source);
    /* Take the site's response to a report (gateway_reporter.h). `metrics` may run meanwhile. */
    enum err (*follow)(void *source, struct slice plan, const struct local_site *site);
    /* Stop its threads, release its leases, and free it. */
    void (*free)(void *source);
};

#endif
