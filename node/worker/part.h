/*
 * part.h - the life cycle of the modules that run on a worker, but are layered above it.
 *
 * Ports, the ingest and the query executor are *parts*. A part embeds a struct part in its state
 * and registers it. The worker then drives all parts through their hooks, without knowing any:
 *
 *     part_add() --> bell, flush, tick, wake, reconfigure --> drain --> cancel --> close --> free
 *                                                               '--> has_writes, has_clients
 *
 * ORDER    Each hook runs for all parts, in the order of their registration, before the next hook
 *          starts. Only free runs in reverse order, so a part can use all earlier parts for
 *          as long as it exists. node/worker_parts.c defines the order.
 * HANDLES  A part adds each libuv handle that it closes to worker->closing, and subtracts it in the
 *          close callback. The worker's loop runs until that count is zero.
 * Owner    The module owns its state, and releases it in its free hook or after part_remove().
 * Thread   The worker's, or the main thread while the worker is not running. A hook must not add or
 *          remove parts.
 */
#ifndef NODE_WORKER_PART_H
#define NODE_WORKER_PART_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct part;

/** The hooks of a part, all of which are optional. The first five also run while the worker drains,
 * but not once it has started to close. */
struct part_ops {
    /* Another thread has woken the worker. */
    void (*bell)(struct part *part);
    /* A turn of the event loop is ending: send everything that it has produced. */
    void (*flush)(struct part *part);
    /* Runs every 100 ms. */
    void (*tick)(struct part *part, uint64_t now_ms);
    /* Retry the requests that are waiting for the list of databases. */
    void (*wake)(struct part *part);
    /* worker_options() may have changed (live_settings.h). */
    void (*reconfigure)(struct part *part);

    /* Shutdown has begun: accept no new clients. Requests in flight continue. */
    void (*drain)(struct part *part);
    /* Whether rows are still arriving or unacknowledged. Shutdown waits a few seconds for them. */
    bool (*has_writes)(struct part *part);
    /* Whether clients have yet to be told to go elsewhere. Shutdown waits briefly for them. */
    bool (*has_clients)(struct part *part);
    /* Fail the work that is still queued, while the connections can still report that. */
    void (*cancel)(struct part *part);
    /* Close the remaining handles. */
    void (*close)(struct part *part);
    /* Release the state. Runs on the main thread, after all workers have exited. */
    void (*free)(struct part *part);
};

struct part {
    const struct part_ops *ops;
    struct part *next, *next_bell, *next_flush;
};

/** The parts of one worker. A zeroed struct is empty. The hooks that run in every turn have lists
 * of their own, so that parts without them cost the event loop nothing. */
struct parts {
    struct part *first, *first_bell, *first_flush;
};

/** Register a part after all others. `ops` is static. */
void part_add(struct parts *parts, struct part *part, const struct part_ops *ops);
/** Unregister a part that does not live as long as its worker. None of its hooks is called. */
void part_remove(struct parts *parts, struct part *part);
/** The first part with these hooks, which must exist. A module finds its own state this way. */
struct part *part_find(const struct parts *parts, const struct part_ops *ops);

/* ---- Running the hooks ----------------------------------------------------------------------- */

static inline void parts_bell(const struct parts *parts)
{
    for (struct part *part = parts->first_bell; part != NULL; part = part->next_bell)
        part->ops->bell(part);
}

static inline void parts_flush(const struct parts *parts)
{
    for (struct part *part = parts->first_flush; part != NULL; part = part->next_flush)
        part->ops->flush(part);
}

void parts_tick(const struct parts *parts, uint64_t now_ms);
void parts_wake(const struct parts *parts);
void parts_reconfigure(const struct parts *parts);
void parts_drain(const struct parts *parts);
bool parts_have_writes(const struct parts *parts);
bool parts_have_clients(const struct parts *parts);
/** Run all cancel hooks, and then all close hooks. */
void parts_close(const struct parts *parts);
/** Run the free hooks, and leave `parts` empty. */
void parts_free(struct parts *parts);

#endif
