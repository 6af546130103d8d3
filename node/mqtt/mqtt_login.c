#include "node/mqtt/mqtt_login.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "storage/base/log_line.h"

struct password {
    size_t size;
    char text[MQTT_LOGIN_PASSWORD_MAX + 3]; /* With CR, LF and a byte that shows an excess. */
};

void mqtt_login_client_id(const struct options *options, const struct options_broker *broker,
                          char ret_id[OPTIONS_PATH_MAX])
{
    if (broker->client_id[0] != '\0')
        (void)snprintf(ret_id, OPTIONS_PATH_MAX, "%s", broker->client_id);
    else
        (void)snprintf(ret_id, OPTIONS_PATH_MAX, "millrace-%s-%s", options->cluster.id,
                       broker->name);
}

static enum err read_password(const char *path, struct password *password)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* A FIFO must not stop the worker. */
    ssize_t size = fd < 0 ? -1 : read(fd, password->text, sizeof password->text);
    int error = errno;

    if (fd >= 0)
        (void)close(fd);
    if (size < 0)
        return err_set(ERR_IO, "password_file %s: %s", path, strerror(error));
    size -= size > 0 && password->text[size - 1] == '\n';
    size -= size > 0 && password->text[size - 1] == '\r';
    password->size = (size_t)size;
    if (size == 0 || size > MQTT_LOGIN_PASSWORD_MAX ||
        memchr(password->text, '\n', password->size) != NULL)
        return err_set(ERR_INVALID, "password_file %s: expected one line of 1 to %d bytes", path,
                       MQTT_LOGIN_PASSWORD_MAX);
    return ERR_OK;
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

enum err mqtt_login_open(const struct options_broker *broker, struct tls **ret_tls)
{
    const struct tls_options tls = {.files = {.cert = given(broker->tls_cert),
                                              .key = given(broker->tls_key),
                                              .ca = given(broker->tls_ca),
                                              .host = broker->host},
                                    .report = report};
    struct password password;
    enum err err = ERR_OK;

    *ret_tls = NULL;
    if (broker->password_file[0] != '\0')
        err = read_password(broker->password_file, &password);
    explicit_bzero(&password, sizeof password);
    if (err == ERR_OK && broker->tls)
        err = tls_new(&tls, ret_tls);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "mqtt.brokers: %s", broker->name);
}

enum err mqtt_login_check(const struct options *options)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < options->mqtt.broker_count && err == ERR_OK; i++) {
        struct tls *tls;

        err = mqtt_login_open(&options->mqtt.brokers[i], &tls);
        tls_free(tls);
    }
    return err;
}

/* There is no Maximum Packet Size: the broker would drop larger messages, and nobody would know. */
enum err mqtt_login_put_connect(const struct options *options, const struct options_broker *broker,
                                enum mqtt_version version, struct bytes *out)
{
    struct mqtt_connect connect = {.version = version, .keep_alive_s = MQTT_LOGIN_KEEP_ALIVE_S};
    struct password password = {0};
    char id[OPTIONS_PATH_MAX];
    enum err err = ERR_OK;

    mqtt_login_client_id(options, broker, id);
    connect.client_id = slice_from_text(id);
    if (broker->user[0] != '\0')
        connect.user = slice_from_text(broker->user);
    if (broker->password_file[0] != '\0') {
        err = read_password(broker->password_file, &password);
        connect.password = (struct slice){password.text, password.size};
    }
    mqtt_packet_set(&connect.properties, MQTT_SESSION_EXPIRY, UINT32_MAX); /* Never. */
    mqtt_packet_set(&connect.properties, MQTT_RECEIVE_MAXIMUM, MQTT_LOGIN_RECEIVE_MAXIMUM);
    if (err == ERR_OK)
        mqtt_packet_put_connect(out, &connect);
    explicit_bzero(&password, sizeof password);
    return err;
}
