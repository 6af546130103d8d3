/*
 * native_audit.h - records the requests of the native port and the admin socket in the audit trail.
 *
 * Every frame that native_access.c allows passes native_audit_serve(). A request is recorded if
 * audit_request.h describes it as an action, or if it is new there and needs an admin.
 *
 * OUTCOMES  A request has succeeded if its handler returns without refusing it. A handler that
 *           leaves it in flight takes the entry with it; otherwise the outcome stays unknown. The
 *           entry is not found by the request's number, which a client could use twice.
 * Thread    The worker's.
 */
#ifndef NODE_API_PORTS_NATIVE_AUDIT_H
#define NODE_API_PORTS_NATIVE_AUDIT_H

#include "node/api/ports/native_internal.h"

typedef void (*native_audit_handler)(struct native_conn *conn, const struct native_frame *header,
                                     struct buf *payload);

/** Pass a request to its handler: at once, or when its entry is safe. */
void native_audit_serve(struct native_conn *conn, const struct native_frame *header,
                        struct buf *payload, native_audit_handler handler);
/** An error is being sent. If that is for the request whose handler runs, it is its outcome. */
void native_audit_refused(struct native_conn *conn, uint64_t number, const struct answer *result);

/** Take the entry of the request whose handler runs, for one of the next two. May be NULL. */
struct native_audited *native_audit_take(struct native_conn *conn);
/** Record the outcome of a request, which may be NULL. */
void native_audit_end(struct native_audited *request, const struct answer *result);
/** Record the outcome of a forwarded request, and remove the trail from a list of databases. The
 * connection may be gone. False: this sends the response later. Anybody can send a JOIN, so one
 * gets its entry only when it has succeeded, and its response waits for that. */
bool native_audit_order_done(struct native_conn *conn, uint64_t number,
                             struct native_audited *request, struct order_request *order);

/** Record or count a request that was denied with err_detail(), which stays. `payload` is NULL if
 * it was not read. */
void native_audit_deny(const struct native_conn *conn, uint16_t type, const struct buf *payload);

#endif
