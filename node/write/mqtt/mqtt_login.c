#include "node/write/mqtt/mqtt_login.h"

#include <string.h>

#include "node/settings/secret_file.h"
#include "storage/base/log_line.h"

struct password {
    char text[MQTT_LOGIN_PASSWORD_MAX + 1];
};

static enum err read_password(const char *path, struct password *password)
{
    enum err err = secret_file_read(path, password->text, MQTT_LOGIN_PASSWORD_MAX);

    return err == ERR_OK ? ERR_OK : err_wrap(err, "password_file");
}

static void report(enum err err, const struct tls_keys *keys)
{
    if (err == ERR_OK)
        log_info("mqtt: reloaded the TLS files for %s", keys->host);
    else
        log_every(60000, LOG_ERROR, "mqtt: the previous TLS files for %s remain in use: %s",
                  keys->host, err_detail());
}

static const char *given(const char *text)
{
    return text[0] == '\0' ? NULL : text;
}

enum err mqtt_login_open(const struct options_broker *broker, struct secret_tls *ret_tls)
{
    const struct tls_options tls = {.files = {.cert = given(broker->tls_cert),
                                              .key = given(broker->tls_key),
                                              .ca = given(broker->tls_ca),
                                              .host = broker->host},
                                    .report = report};
    struct password password;
    enum err err = ERR_OK;

    *ret_tls = (struct secret_tls){0};
    if (broker->password_file[0] != '\0')
        err = read_password(broker->password_file, &password);
    explicit_bzero(&password, sizeof password);
    if (err == ERR_OK && broker->tls)
        err = secret_tls_open(ret_tls, &tls);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "mqtt.brokers: %s", broker->name);
}

enum err mqtt_login_check(const struct options *options)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < options->mqtt.broker_count && err == ERR_OK; i++) {
        struct secret_tls tls;

        err = mqtt_login_open(&options->mqtt.brokers[i], &tls);
        secret_tls_close(&tls);
    }
    return err;
}

/* There is no Maximum Packet Size: the broker would drop larger messages, and nobody would know. */
enum err mqtt_login_put_connect(const struct options_broker *broker, enum mqtt_version version,
                                struct bytes *out)
{
    struct mqtt_connect connect = {.version = version, .keep_alive_s = MQTT_LOGIN_KEEP_ALIVE_S};
    struct password password = {0};
    enum err err = ERR_OK;

    connect.client_id = slice_from_text(broker->client_id);
    if (broker->user[0] != '\0')
        connect.user = slice_from_text(broker->user);
    if (broker->password_file[0] != '\0') {
        err = read_password(broker->password_file, &password);
        if (err == ERR_OK)
            connect.password = slice_from_text(password.text);
    }
    mqtt_packet_set(&connect.properties, MQTT_SESSION_EXPIRY, UINT32_MAX); /* Never. */
    mqtt_packet_set(&connect.properties, MQTT_RECEIVE_MAXIMUM, MQTT_LOGIN_RECEIVE_MAXIMUM);
    if (err == ERR_OK)
        mqtt_packet_put_connect(out, &connect);
    explicit_bzero(&password, sizeof password);
    return err;
}
