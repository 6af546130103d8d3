/*
 * opcua_config.h - OPC UA servers: the sections `opcua` and `opcua_identity`.
 *
 *     opcua:
 *       - {name: line-1, url: "opc.tcp://10.0.0.20", server_sha256: 9f2c..., paths: ["Plant/#"]}
 *
 * docs/write/opcua.md describes the keys. A server has either fingerprints or `security: none`, and
 * a password only with fingerprints.
 *
 * Memory   That of the yaml_config, which also keeps the errors.
 * Thread   Any, once it is read.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_CONFIG_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_CONFIG_H

#include "client/common/net/opcua_identity.h"
#include "client/common/yaml/yaml_config.h"
#include "client/gateway/opcua/opcua_path.h"

enum {
    OPCUA_SERVERS_MAX = 64,
    OPCUA_NAME_MAX = 128,
    OPCUA_PINS_MAX = 4,
    OPCUA_TAGS_MAX = 8, /* The limit for `tags`, and for the names in one pattern. */
};

/** The clock that gives samples their time (opcua_clock.h). */
enum opcua_time {
    OPCUA_TIME_SOURCE,
    OPCUA_TIME_SERVER,
    OPCUA_TIME_ARRIVAL,
    OPCUA_TIME_CHECKED, /* The first of those that does not prove wrong. */
};

struct opcua_server {
    const char *name, *url, *database, *table;
    struct opcua_fingerprint pins[OPCUA_PINS_MAX];
    uint32_t pin_count; /* 0 for a connection without security. */
    const struct opcua_identity *identity;
    const char *user, *password; /* Both are empty for an anonymous session. */
    struct opcua_patterns paths, exclude;
    struct tag tags[OPCUA_TAGS_MAX];
    uint32_t tag_count;
    int64_t every_ns, timeout_ns;
    int64_t repeat_ns, history_ns; /* 0 turns them off. */
    double deadband;               /* Likewise. */
    enum opcua_time time;
    bool has_standby;
    bool may_be_off; /* It is no problem if it is unreachable, and the gap is no loss. */
    uint32_t series_max;
};

struct opcua_config {
    struct opcua_identity *identity;
    struct opcua_server *servers;
    uint32_t count;
};

/** Read both sections of the file `path`. They may be absent. The identity is not loaded. */
void opcua_config_read(struct yaml_value root, const char *path, struct opcua_config *ret_config);
/** Load the identity if a server needs it. Errors: those of opcua_identity_load(). */
MUST_CHECK enum err opcua_config_load_identity(const struct opcua_config *config);

/** A server with the default settings, without security, and with all paths. Borrows `url`. */
struct opcua_server opcua_config_default(const char *url);
bool opcua_config_is_url(const char *text);

/** The server of this name, or NULL. */
const struct opcua_server *opcua_config_find(const struct opcua_config *config, const char *name);
/** Whether all settings are the same, including the contents of files. */
bool opcua_config_equal(const struct opcua_server *a, const struct opcua_server *b);

#endif
