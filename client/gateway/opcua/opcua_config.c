#include "client/gateway/opcua/opcua_config.h"

#include <ctype.h>
#include <math.h>
#include <open62541/util.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/payload/payload_rule.h"
#include "client/uplink/local_site.h"
#include "storage/base/clk.h"
#include "storage/text/quote.h"
#include "storage/text/secret_text.h"

#define HOUR_NS (3600 * NS_PER_S)

enum {
    PATTERNS_MAX = 1024,
    URL_MAX = 255,
    PASSWORD_MAX = 256,
    TEXT_MAX = 255,
    SERIES_MAX = 1000000
};

struct opcua_server opcua_config_default(const char *url)
{
    static const char *everything[] = {"#"};

    return (struct opcua_server){.name = url,
                                 .url = url,
                                 .table = "opcua",
                                 .user = "",
                                 .password = "",
                                 .paths = {everything, 1},
                                 .every_ns = NS_PER_S,
                                 .timeout_ns = 15 * NS_PER_S,
                                 .repeat_ns = 60 * NS_PER_S,
                                 .history_ns = 24 * HOUR_NS,
                                 .time = OPCUA_TIME_CHECKED,
                                 .series_max = 20000};
}

/* A URL appears in logs and rows, so it must not hold a password. */
bool opcua_config_is_url(const char *text)
{
    UA_String url = {strlen(text), (UA_Byte *)(uintptr_t)text}, host = {0}, path;
    UA_UInt16 port = 1;

    return text_starts_with(text, "opc.tcp://") && url.length <= URL_MAX &&
           strpbrk(text, "@ ") == NULL &&
           UA_parseEndpointUrl(&url, &host, &port, &path) == UA_STATUSCODE_GOOD &&
           host.length > 0 && port > 0;
}

const struct opcua_server *opcua_config_find(const struct opcua_config *config, const char *name)
{
    for (uint32_t i = 0; i < config->count; i++) {
        if (strcmp(config->servers[i].name, name) == 0)
            return &config->servers[i];
    }
    return NULL;
}

/* ---- Security ------------------------------------------------------------------------------ */

static void read_pin(struct yaml_value value, struct opcua_fingerprint *pin)
{
    const char *at = yaml_config_text(value, "");
    size_t count = 0;

    for (; *at == ':' || (isxdigit((uint8_t)*at) && count < OPCUA_SHA256_DIGITS); at++) {
        if (*at != ':')
            pin->text[count++] = (char)tolower((uint8_t)*at);
    }
    if (*at != '\0' || count != OPCUA_SHA256_DIGITS)
        yaml_config_fail(value,
                         "expected the %d hexadecimal digits that millrace-gateway browse "
                         "URL prints",
                         OPCUA_SHA256_DIGITS);
}

static const char *read_password(struct yaml_value value)
{
    const char *password = yaml_config_secret(value, SECRET_TEXT_MAY_BE_EMPTY, PASSWORD_MAX);

    return password != NULL ? password : "";
}

static void read_security(struct yaml_value entry, struct opcua_server *server)
{
    struct yaml_value pins = yaml_config_get(entry, "server_sha256");
    struct yaml_value security = yaml_config_get(entry, "security");
    struct yaml_value user = yaml_config_get(entry, "user");
    struct yaml_value password = yaml_config_get(entry, "password_file");
    bool is_list = !yaml_config_is_scalar(pins);

    (void)yaml_config_choice(security, "none", 0);
    server->pin_count = is_list ? yaml_config_items(pins, OPCUA_PINS_MAX) : 1;
    for (uint32_t i = 0; i < server->pin_count; i++)
        read_pin(is_list ? yaml_config_at(pins, i) : pins, &server->pins[i]);
    if ((server->pin_count > 0) == yaml_config_has(security))
        yaml_config_fail(entry, "set either server_sha256, which millrace-gateway browse URL "
                                "prints, or \"security: none\"");
    if (yaml_config_has(user) != yaml_config_has(password))
        yaml_config_fail(entry, "set both user and password_file, or neither");
    if (yaml_config_has(user) && server->pin_count == 0)
        yaml_config_fail(user, "a password is never sent without encryption; set server_sha256");
    server->user = yaml_config_text(user, "");
    server->password = read_password(password);
}

/* ---- Names --------------------------------------------------------------------------------- */

static void check_text(struct yaml_value value, struct slice text, size_t max)
{
    if (text.size == 0 || text.size > max || text.data[text.size - 1] == '\\')
        yaml_config_fail(value, "expected 1 to %zu bytes that do not end with a backslash", max);
}

/* Check the name of the tag that follows `count` others. */
static void check_tag(struct yaml_value value, const struct tag *tags, uint32_t count)
{
    struct slice name = tags[count].name;
    bool is_taken = slice_is(name, "server") || slice_is(name, "path") || slice_is(name, "time") ||
                    slice_is(name, "quality") || slice_is(name, "value") ||
                    slice_starts_with(name, "value_");

    check_text(value, name, TEXT_MAX);
    for (uint32_t i = 0; i < count; i++)
        is_taken |= slice_equal(name, tags[i].name);
    if (is_taken)
        yaml_config_fail(value, "the rows already have a tag or field \"%s\"; choose another name",
                         quote(name).text);
}

static void read_tags(struct yaml_value tags, struct opcua_server *server)
{
    server->tag_count = yaml_config_members(tags, OPCUA_TAGS_MAX);
    for (uint32_t i = 0; i < server->tag_count && !yaml_config_failed(tags.yaml); i++) {
        struct yaml_value tag = yaml_config_at(tags, i);

        server->tags[i] =
            (struct tag){slice_from_text(tag.key), slice_from_text(yaml_config_text(tag, ""))};
        check_tag(tag, server->tags, i);
        check_text(tag, server->tags[i].value, TEXT_MAX);
    }
}

static const char *read_pattern(struct yaml_value value, const struct opcua_server *server)
{
    const char *pattern = yaml_config_text(value, "#"), *at = pattern;
    struct slice levels = slice_from_text(pattern);
    struct tag tags[2 * OPCUA_TAGS_MAX + 1];
    uint32_t count = server->tag_count;

    if (payload_rules_check_pattern(pattern) != ERR_OK)
        yaml_config_fail(value, "%s; in a name, write + as %%2B and # as %%23", err_detail());
    if (*pattern == '/' || text_has_suffix(pattern, "/") || strstr(pattern, "//") != NULL)
        yaml_config_fail(value, "a level is empty; expected a pattern such as \"Plant/#\"");
    memcpy(tags, server->tags, sizeof server->tags);
    while (!yaml_config_failed(value.yaml) && payload_rule_next_name(&at, &levels, &tags[count])) {
        check_tag(value, tags, count++);
        if (count - server->tag_count > OPCUA_TAGS_MAX)
            yaml_config_fail(value, "a pattern names at most %d levels", OPCUA_TAGS_MAX);
    }
    return pattern;
}

static struct opcua_patterns read_patterns(struct yaml_value list,
                                           const struct opcua_server *server)
{
    uint32_t count = yaml_config_items(list, PATTERNS_MAX);
    struct opcua_patterns patterns = {yaml_config_alloc(list.yaml, count, sizeof(char *)), 0};

    for (; patterns.count < count && !yaml_config_failed(list.yaml); patterns.count++)
        patterns.all[patterns.count] = read_pattern(yaml_config_at(list, patterns.count), server);
    return patterns;
}

/* ---- Servers ------------------------------------------------------------------------------- */

static void read_sampling(struct yaml_value entry, struct opcua_server *server)
{
    struct yaml_value deadband = yaml_config_get(entry, "deadband");
    struct yaml_value repeat = yaml_config_get(entry, "repeat");
    char *end;

    server->every_ns =
        yaml_config_duration(yaml_config_get(entry, "every"), 0, HOUR_NS, server->every_ns);
    server->deadband = strtod(yaml_config_text(deadband, "0"), &end);
    if (*end != '\0' || !isfinite(server->deadband) || server->deadband < 0)
        yaml_config_fail(deadband, "expected a number in the unit of the values, such as 0.5");
    server->repeat_ns = yaml_config_duration(repeat, 0, 24 * HOUR_NS, server->repeat_ns);
    if (server->repeat_ns > 0 && server->repeat_ns < NS_PER_S)
        yaml_config_fail(repeat, "expected at least 1s, or 0s to turn it off");
    server->history_ns = yaml_config_duration(yaml_config_get(entry, "history"), 0,
                                              366 * 24 * HOUR_NS, server->history_ns);
    server->timeout_ns = yaml_config_duration(yaml_config_get(entry, "timeout"), 100 * NS_PER_MS,
                                              300 * NS_PER_S, server->timeout_ns);
    server->time = (enum opcua_time)yaml_config_choice(yaml_config_get(entry, "time"),
                                                       "source, server, arrival", server->time);
    server->has_standby = yaml_config_choice(yaml_config_get(entry, "standby"), "false, true", 0);
    server->series_max = (uint32_t)yaml_config_int(yaml_config_get(entry, "max_series"), 1,
                                                   SERIES_MAX, server->series_max);
}

static void read_server(struct yaml_value entry, struct opcua_config *config)
{
    struct opcua_server *server = &config->servers[config->count];
    struct yaml_value name, url, table;

    yaml_config_keys(entry, "name, url, server_sha256, security, user, password_file, paths, "
                            "exclude, database, table, tags, every, deadband, repeat, history, "
                            "time, timeout, standby, max_series, may_be_off");
    name = yaml_config_need(entry, "name");
    url = yaml_config_need(entry, "url");
    table = yaml_config_get(entry, "table");
    *server = opcua_config_default(yaml_config_text(url, ""));
    server->identity = config->identity;
    server->name = yaml_config_text(name, "");
    check_text(name, slice_from_text(server->name), OPCUA_NAME_MAX);
    if (strchr(server->name, '/') != NULL || opcua_config_find(config, server->name) != NULL)
        yaml_config_fail(name, "expected a name without a slash that no other server has");
    if (!opcua_config_is_url(server->url))
        yaml_config_fail(url, "expected opc.tcp://HOST[:PORT][/PATH]");
    read_security(entry, server);
    server->database = local_site_database(yaml_config_get(entry, "database"));
    server->table = yaml_config_text(table, server->table);
    check_text(table, slice_from_text(server->table), TEXT_MAX);
    if (server->table[0] == '#' || strcmp(server->table, "opcua_servers") == 0)
        yaml_config_fail(table, "cannot begin with #, or be that of the status; choose another");
    read_tags(yaml_config_get(entry, "tags"), server);
    server->paths = read_patterns(yaml_config_need(entry, "paths"), server);
    if (server->paths.count == 0)
        yaml_config_fail(entry, "paths needs at least one pattern, such as \"Plant/#\"");
    server->exclude = read_patterns(yaml_config_get(entry, "exclude"), server);
    read_sampling(entry, server);
    server->may_be_off = yaml_config_choice(yaml_config_get(entry, "may_be_off"), "false, true", 0);
    config->count++;
}

/* By default, it is the file `name` in the folder of the file `beside`. */
static const char *read_path(struct yaml_value value, const char *beside, const char *name)
{
    const char *slash = strrchr(beside, '/');
    size_t size = strlen(beside) + strlen(name) + 1;
    char *path = yaml_config_alloc(value.yaml, size, 1);

    if (path != NULL)
        (void)snprintf(path, size, "%.*s%s", slash != NULL ? (int)(slash + 1 - beside) : 0, beside,
                       name);
    return yaml_config_path(value, path);
}

void opcua_config_read(struct yaml_value root, const char *path, struct opcua_config *ret_config)
{
    struct yaml_value files = yaml_config_get(root, "opcua_identity");
    struct yaml_value section = yaml_config_get(root, "opcua");
    uint32_t count = yaml_config_items(section, OPCUA_SERVERS_MAX);

    yaml_config_keys(files, "cert, key");
    *ret_config = (struct opcua_config){
        .identity = yaml_config_alloc(root.yaml, 1, sizeof *ret_config->identity),
        .servers = yaml_config_alloc(root.yaml, count, sizeof *ret_config->servers)};
    if (yaml_config_failed(root.yaml))
        return;
    ret_config->identity->cert_path = read_path(yaml_config_get(files, "cert"), path, "opcua.der");
    ret_config->identity->key_path = read_path(yaml_config_get(files, "key"), path, "opcua.key");
    for (uint32_t i = 0; i < count && !yaml_config_failed(root.yaml); i++)
        read_server(yaml_config_at(section, i), ret_config);
}

enum err opcua_config_load_identity(const struct opcua_config *config)
{
    for (uint32_t i = 0; i < config->count; i++) {
        if (config->servers[i].pin_count > 0)
            return opcua_identity_load(config->identity);
    }
    return ERR_OK;
}

/* ---- Comparing ----------------------------------------------------------------------------- */

static bool patterns_equal(const struct opcua_patterns *a, const struct opcua_patterns *b)
{
    bool equal = a->count == b->count;

    for (uint32_t i = 0; equal && i < a->count; i++)
        equal = strcmp(a->all[i], b->all[i]) == 0;
    return equal;
}

bool opcua_config_equal(const struct opcua_server *a, const struct opcua_server *b)
{
    bool equal = a->tag_count == b->tag_count;

    for (uint32_t i = 0; equal && i < a->tag_count; i++)
        equal = slice_equal(a->tags[i].name, b->tags[i].name) &&
                slice_equal(a->tags[i].value, b->tags[i].value);
    return equal && strcmp(a->name, b->name) == 0 && strcmp(a->url, b->url) == 0 &&
           strcmp(a->database, b->database) == 0 && strcmp(a->table, b->table) == 0 &&
           memcmp(a->pins, b->pins, sizeof a->pins) == 0 &&
           (a->pin_count == 0 ||
            strcmp(a->identity->fingerprint.text, b->identity->fingerprint.text) == 0) &&
           strcmp(a->user, b->user) == 0 && strcmp(a->password, b->password) == 0 &&
           patterns_equal(&a->paths, &b->paths) && patterns_equal(&a->exclude, &b->exclude) &&
           a->every_ns == b->every_ns && a->timeout_ns == b->timeout_ns &&
           a->repeat_ns == b->repeat_ns && a->history_ns == b->history_ns &&
           a->deadband == b->deadband && a->has_standby == b->has_standby && a->time == b->time &&
           a->series_max == b->series_max && a->may_be_off == b->may_be_off;
}
