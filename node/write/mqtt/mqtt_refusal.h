/*
 * mqtt_refusal.h - tells node/deliveries/deliveries.h which devices the MQTT port serves and
 * refuses.
 *
 * Only a connection that has sent CONNECT or begun a TLS handshake counts, so that port scans and
 * health checks raise nothing. Neither does a node that cannot check logins yet, as after each
 * start. The inbox of a broker or a will only gets warnings.
 *
 * Secrets  A report is for admins. It has the address and the client identifier, unless that
 *          contains a token. It never has the user name or the password.
 * Thread   The session's. err_detail() stays as it is.
 */
#ifndef NODE_WRITE_MQTT_MQTT_REFUSAL_H
#define NODE_WRITE_MQTT_MQTT_REFUSAL_H

#include "node/write/mqtt/mqtt_message.h"
#include "node/write/mqtt/mqtt_session.h"

/** The start of an identifier that the port has assigned, and which therefore names no device. */
#define MQTT_REFUSAL_ASSIGNED "auto-"

/** Report a message as a warning if it lacks values, or is likely misread. Each client has its own
 * (port_flows.h), and so has each topic of a broker. A device without an identifier gets another
 * one for each connection, so it goes by the topic of its first such message. */
void mqtt_refusal_warn(struct mqtt_inbox *inbox, const struct mqtt_message *message,
                       struct slice database, struct slice topic);

/** The session's CONNECT is refused, or its login has ended, for the cause in err_detail(). */
void mqtt_refusal_of_login(const struct mqtt_session *session, enum mqtt_reason reason);
/** Its connection ends with `err`, which is a refusal if TLS is the cause. */
void mqtt_refusal_of_end(const struct mqtt_session *session, enum err err);
/** A message has got no row. */
void mqtt_refusal_of_rows(const struct mqtt_inbox *inbox, const char *cause);
/** A newer session replaces a young one. */
void mqtt_refusal_take_over(const struct mqtt_inbox *inbox);
/** Rows are stored, which ends the device's refusals. */
void mqtt_refusal_deliver(struct mqtt_inbox *inbox);

#endif
