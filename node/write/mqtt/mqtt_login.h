/*
 * mqtt_login.h - what the subscriber presents to a broker: its identifier, password and TLS keys.
 *
 * The password is read for each connection, so a changed file needs no reload. It is kept nowhere,
 * and no error contains it. Changed TLS files are taken over as client/common/net/tls.h describes.
 *
 * Thread   Any. These functions read small files.
 */
#ifndef NODE_WRITE_MQTT_MQTT_LOGIN_H
#define NODE_WRITE_MQTT_MQTT_LOGIN_H

#include "client/common/formats/mqtt_packet.h"
#include "node/settings/options.h"
#include "node/settings/secret_tls.h"

enum {
    MQTT_LOGIN_PASSWORD_MAX = 8192, /* Bytes. Some brokers take a JSON web token. */
    MQTT_LOGIN_KEEP_ALIVE_S = 20,
    MQTT_LOGIN_RECEIVE_MAXIMUM = 1024,
};

/** Check a broker's files. The caller closes *ret_tls, which is empty for mqtt://. ERR_IO and
 * ERR_INVALID name the broker and the file. */
MUST_CHECK enum err mqtt_login_open(const struct options_broker *broker,
                                    struct secret_tls *ret_tls);
/** The same for all brokers, without keeping anything. */
MUST_CHECK enum err mqtt_login_check(const struct options *options);

/** Append a CONNECT for a persistent session. The broker's client_id must be filled in
 * (mqtt_client_ids.h). ERR_IO, ERR_INVALID: an unusable password file. */
MUST_CHECK enum err mqtt_login_put_connect(const struct options_broker *broker,
                                           enum mqtt_version version, struct bytes *out);

#endif
