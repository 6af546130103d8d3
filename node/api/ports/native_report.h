/*
 * native_report.h - tells node/deliveries/deliveries.h which clients the native port serves and
 * refuses.
 *
 * The admin socket has no senders.
 *
 * Thread   The worker's. err_detail() stays as it is.
 */
#ifndef NODE_API_PORTS_NATIVE_REPORT_H
#define NODE_API_PORTS_NATIVE_REPORT_H

#include "node/api/ports/native_internal.h"

/** Rows of the connection are stored. */
void native_report_delivery(struct native_conn *conn);
/** Its rows are refused, which counts unless a retry may succeed. */
void native_report_rows(struct native_conn *conn, enum err code, const char *cause);
/** A credential is denied, for the cause in err_detail(). */
void native_report_login(const struct native_conn *conn, const struct access_key *key);
/** The client is refused for its release, as err_detail() says. */
void native_report_outdated(const struct native_conn *conn);
/** For frame_conn_events: the connection ends, which is a refusal if TLS is the cause. */
void native_report_end(struct frame_conn *frames, enum err err);

#endif
