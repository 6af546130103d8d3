/*
 * mqtt_refusal.h - tells node/deliveries/deliveries.h which devices the MQTT port serves and
 * refuses.
 *
 * Only a connection that has sent CONNECT or begun a TLS handshake counts, so that port scans and
 * health checks raise nothing. Neither does a node that cannot check logins yet, as after each
 * start. The inbox of a broker or a will is ignored.
 *
 * Secrets  A report is for admins. It has the address and the client identifier, unless that
 *          contains a token. It never has the user name or the password.
 * Thread   The session's. err_detail() stays as it is.
 */
#ifndef NODE_WRITE_MQTT_MQTT_REFUSAL_H
#define NODE_WRITE_MQTT_MQTT_REFUSAL_H

#include "node/write/mqtt/mqtt_session.h"

/** The start of an identifier that the port has assigned, and which therefore names no device. */
#define MQTT_REFUSAL_ASSIGNED "auto-"

/** The sender of a bad message, for its warning. Behind a broker, that is the topic. A device
 * without an identifier gets another one for each connection, so it goes by the first topic that is
 * passed here. The result is borrowed from the arguments. */
struct slice mqtt_refusal_sender(struct mqtt_inbox *inbox, struct slice topic);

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
