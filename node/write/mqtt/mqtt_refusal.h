/*
 * mqtt_refusal.h - the warning (node/worker/port_flows.h) of a device that the MQTT port refuses.
 *
 * Only a connection that has sent CONNECT counts as a device, so that port scans and health checks
 * raise nothing. Neither does a node that cannot check logins yet, as after each start.
 *
 * Secrets  The warning is for admins. It has the address and the client identifier, unless that
 *          contains a token. It never has the user name or the password.
 * Thread   The session's.
 */
#ifndef NODE_WRITE_MQTT_MQTT_REFUSAL_H
#define NODE_WRITE_MQTT_MQTT_REFUSAL_H

#include "node/write/mqtt/mqtt_session.h"

/** The session's CONNECT is refused, for the cause in err_detail(), which stays as it is. While
 * `conn.refused` is set, that cause is the lack of TLS. */
void mqtt_refusal_warn(const struct mqtt_session *session, enum mqtt_reason reason);

#endif
