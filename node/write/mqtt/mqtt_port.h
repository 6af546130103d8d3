/*
 * mqtt_port.h - one worker's share of mqtt.port, to which devices publish.
 *
 * The port is a sink, not a broker: it keeps no sessions or retained messages.
 * mqtt_session.h handles the messages. The port adds the handshake, takeover (mqtt_roster.h),
 * keep-alive and subscriptions, which it grants because firmware expects that. It delivers only
 * Sparkplug's rebirth requests, and only to the connection whose message has caused them.
 *
 * WILLS    A will is stored (mqtt_will.h) unless the client sends a normal DISCONNECT, or the
 *          node closes the connection because it is shutting down.
 * ACCESS   A client is known by a token as its password or user name, or by its certificate. It
 *          needs the writer role to connect, and is disconnected when it loses that role.
 * LIMITS   Connections count toward limits.connections, of which a part is kept for the other
 *          ports. client/common/net/admission.h limits the time until CONNECT.
 * CHANGES  The port opens, moves and closes with the settings. An address that cannot be had is
 *          tried again each second. Only the sessions that a change concerns end.
 * Thread   The worker's.
 */
#ifndef NODE_WRITE_MQTT_MQTT_PORT_H
#define NODE_WRITE_MQTT_MQTT_PORT_H

#include "node/worker/worker.h"

/** Open the port as node/api/ports/ports.h describes, after mqtt_session_open_all(). */
MUST_CHECK enum err mqtt_port_open(struct worker *worker);

/** The number of open connections of all workers. Any thread. */
uint32_t mqtt_port_connections(void);

#endif
