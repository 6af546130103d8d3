/*
 * audit.h - records actions in the site's audit trail, and counts refused logins (README.md).
 *
 *     audit_begin() --> ready() --> the caller acts --> audit_end()
 *
 * AHEAD    ready() is called once a quorum has stored the entry with the outcome "unknown". If that
 *          fails or is slow, the node's own disk suffices. If that fails too, the action still goes
 *          ahead, since it may be the one that repairs the site, and the status reports it.
 * RETRIES  A request that is repeated after a transient error, or as a poll, continues its entry.
 * LIMITS   A node keeps AUDIT_WAITING_MAX entries that are not stored. Further actions get ERR_BUSY
 *          while the trail makes progress. Otherwise they go ahead, and are reported as a loss.
 * Thread   The worker that is passed, unless a function says otherwise. Worker 0 owns the entries.
 */
#ifndef NODE_SITE_AUDIT_AUDIT_H
#define NODE_SITE_AUDIT_AUDIT_H

#include "client/common/protocol/flow.h"
#include "node/site/audit/audit_entry.h"

enum { AUDIT_WAITING_MAX = 2048 };

struct audit_record;
struct worker;

/** On worker 0, load the spool and register the part. ERR_NO_MEMORY. */
MUST_CHECK enum err audit_open(struct worker *worker);

/** Whether the site keeps a trail: it requires authentication, or once did. */
bool audit_is_on(const struct worker *worker);

/** With ERR_OK the caller may act, and must then call audit_end() with `record`, which may be NULL.
 * After ERR_BUSY or ERR_UNAVAILABLE, which have a detail, it must refuse the request. */
typedef void (*audit_ready_cb)(void *ctx, struct audit_record *record, enum err err);

/** Record an action that is about to happen. ready() is called once, possibly before this returns.
 * The worker does not exit before that. */
void audit_begin(struct worker *worker, const struct audit_origin *origin,
                 const struct audit_action *action, audit_ready_cb ready, void *ctx);
/** Record the outcome, and give up the record. ERR_CANCELED stands for one that is not known. */
void audit_end(struct worker *worker, struct audit_record *record, enum err code,
               const char *error);
/** Record a request that has ended without changing anything. Beyond their ration
 * (audit_refusals.h), requests that end with ERR_DENIED are only counted. */
void audit_note(struct worker *worker, const struct audit_origin *origin,
                const struct audit_action *action, enum err code, const char *error);

/** Pass the state of this node's entries to `take`. Worker 0. */
void audit_flows(struct worker *worker, flow_fn take, void *ctx);

#endif
