#include "node/settings/options.h"

#include <ctype.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/common/formats/line_protocol.h"
#include "client/common/net/browser_names.h"
#include "client/common/net/keyring.h"
#include "client/common/net/local_addresses.h"
#include "client/common/net/name_list.h"
#include "client/common/net/networks.h"
#include "client/common/net/server_cert.h"
#include "client/common/net/site_ca.h"
#include "client/common/protocol/member_file.h"
#include "node/settings/defaults.h"
#include "node/settings/exposure.h"
#include "node/settings/fleet_patience.h"
#include "node/settings/histogram_range.h"
#include "node/settings/machine.h"
#include "node/settings/options_mqtt.h"
#include "node/settings/options_yaml.h"
#include "node/settings/setting.h"
#include "storage/base/check.h"
#include "storage/disk/file.h"
#include "storage/text/quote.h"

#define MIB UINT64_C(1048576)
/* With less, a commit could wait for seconds. */
#define WRITES_PER_DAY_MIN UINT64_C(1000000000)
/* A certificate is renewed daily, and must outlast that. */
#define LIFETIME_MS_MIN (UINT64_C(2) * 24 * 60 * 60 * 1000)

static const char nodes_path[] = "cluster.nodes";

static bool is_given(const struct options_source *source, const void *field)
{
    size_t offset = (size_t)((const char *)field - (const char *)source->options);

    for (size_t i = 0; i < setting_count; i++) {
        if (settings[i].offset == offset)
            return source->given[i];
    }
    return false;
}

/* ---- Defaults ------------------------------------------------------------------------------ */

static void set_defaults(struct options *options)
{
    *options = (struct options){.memory.limit = BUDGET_LIMIT_MAX};
    for (size_t i = 0; i < setting_count; i++) {
        const char *text = settings[i].initial;

        if (text[0] != '\0')
            CHECK(setting_parse(&settings[i], options, text, strlen(text)) == ERR_OK);
    }
}

/* ---- Environment and --set ----------------------------------------------------------------- */

/* Read one setting from a text that is not a file, so errors have no line. `name` says where it
 * came from. */
static enum err set_one(struct options_source *source, const char *path, size_t path_size,
                        const char *text)
{
    const struct setting *setting = setting_find(settings, setting_count, path, path_size);
    char copy[SETTING_PATH_MAX] = "";
    const char *meant;
    enum err err;

    if (setting != NULL) {
        err = setting_check_new(setting, slice_from_text(text));
        if (err == ERR_OK)
            err = setting_parse(setting, source->options, text, strlen(text));
        if (err != ERR_OK)
            return err_wrap(err, "%s", source->name);
        source->given[setting - settings] = true;
        return ERR_OK;
    }
    for (enum options_list list = 0; list < OPTIONS_LISTS; list++) {
        if (slice_equal((struct slice){path, path_size}, slice_from_text(options_yaml_lists[list])))
            return options_yaml_read_list(source, list, text, strlen(text));
    }
    if (path_size < sizeof copy)
        memcpy(copy, path, path_size);
    meant = setting_suggest(copy);
    return err_set(ERR_INVALID, "%s: unknown setting %s%s%s%s", source->name,
                   quote((struct slice){path, path_size}).text,
                   meant != NULL ? ": did you mean " : "", meant != NULL ? meant : "",
                   meant != NULL ? "?" : "");
}

/* Make "MILLRACE_LIMITS_BODY_BYTES" of "limits.body_bytes". */
static void make_variable(const char *path, char *out, size_t room)
{
    (void)snprintf(out, room, "MILLRACE_%s", path);
    for (; *out != '\0'; out++)
        *out = *out == '.' ? '_' : (char)toupper((unsigned char)*out);
}

/* Refuse a variable that begins like a setting but is none, since that is probably a mistake.
 * Others are ignored, such as those that container platforms derive from names of services. */
static enum err refuse_variable(const char *variable, size_t size)
{
    static const char prefix[] = "MILLRACE_";
    char name[SETTING_PATH_MAX], known[SETTING_PATH_MAX + 16], section[SETTING_PATH_MAX] = "";
    size_t i;

    if (strncmp(variable, prefix, strlen(prefix)) != 0 || size >= sizeof name)
        return ERR_OK;
    memcpy(name, variable, size);
    name[size] = '\0';
    for (size_t s = 0; s < setting_count; s++) {
        make_variable(settings[s].path, known, sizeof known);
        if (strcmp(known, name) == 0)
            return ERR_OK;
    }
    for (enum options_list list = 0; list < OPTIONS_LISTS; list++) {
        make_variable(options_yaml_lists[list], known, sizeof known);
        if (strcmp(known, name) == 0)
            return ERR_OK;
    }
    for (i = strlen(prefix); name[i] != '\0' && name[i] != '_'; i++)
        section[i - strlen(prefix)] = (char)tolower((unsigned char)name[i]);
    /* MILLRACE_NODE has only a section and no key. It tells clients where to connect. Variables
     * that begin with MILLRACE_SITE were in use before there was such a section. */
    if (name[i] == '\0' || strcmp(section, "site") == 0 ||
        setting_section(section, strlen(section)) == NULL)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "environment: %s is not a setting of section %s (see --print-config)", name,
                   section);
}

static enum err read_environment(struct options_source *source)
{
    char name[SETTING_PATH_MAX + 16];
    const char *value;
    enum err err = ERR_OK;

    source->name = name;
    for (size_t i = 0; i < setting_count && err == ERR_OK; i++) {
        make_variable(settings[i].path, name, sizeof name);
        value = getenv(name);
        if (value != NULL)
            err = set_one(source, settings[i].path, strlen(settings[i].path), value);
    }
    for (enum options_list list = 0; list < OPTIONS_LISTS && err == ERR_OK; list++) {
        make_variable(options_yaml_lists[list], name, sizeof name);
        value = getenv(name);
        if (value != NULL)
            err = options_yaml_read_list(source, list, value, strlen(value));
    }
    source->name = NULL; /* The buffer ends with this function. */
    for (char **at = environ; err == ERR_OK && at != NULL && *at != NULL; at++)
        err = refuse_variable(*at, strcspn(*at, "="));
    return err;
}

static enum err read_sets(struct options_source *source, const char *const *sets, size_t count)
{
    source->name = "--set";
    for (size_t i = 0; i < count; i++) {
        size_t path_size = strcspn(sets[i], "=");
        enum err err;

        if (sets[i][path_size] == '\0')
            return err_set(ERR_INVALID, "--set %s: expected section.key=value",
                           quote((struct slice){sets[i], path_size}).text);
        err = set_one(source, sets[i], path_size, sets[i] + path_size + 1);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

/* ---- What follows from the rest ------------------------------------------------------------ */

static struct options_node *own_node(struct options *options)
{
    for (uint32_t i = 0; i < options->cluster.node_count; i++) {
        if (options->cluster.nodes[i].id == options->node.id)
            return &options->cluster.nodes[i];
    }
    return NULL;
}

static enum err require(const struct options_source *source)
{
    for (size_t i = 0; i < setting_count; i++) {
        if (settings[i].initial[0] == '\0' && settings[i].derived == NULL && !source->given[i])
            return err_set(ERR_INVALID, "%s is not set. %s", settings[i].path, settings[i].help);
    }
    if (!source->lists_given[OPTIONS_LIST_NODES] || source->options->cluster.node_count == 0)
        return err_set(ERR_INVALID,
                       "%s is not set. List the id and host of every node, including this one.",
                       nodes_path);
    return ERR_OK;
}

static void derive_from_machine(const struct options_source *source)
{
    struct options *options = source->options;
    bool has_given_heads = is_given(source, &options->storage.head_bytes_max);
    uint64_t files = machine_open_files();

    if (!is_given(source, &options->workers))
        options->workers = defaults_workers(options, machine_cores(""), files);
    if (!is_given(source, &options->pool_threads))
        options->pool_threads = defaults_pool_threads(options);
    if (!is_given(source, &options->limits.queries))
        options->limits.queries = defaults_queries(options);
    if (!is_given(source, &options->limits.inflight_bytes))
        options->limits.inflight_bytes = defaults_inflight_bytes(options);
    if (!is_given(source, &options->limits.connections))
        options->limits.connections = defaults_connections(options, files);
    if (!is_given(source, &options->storage.last_bytes))
        options->storage.last_bytes = DEFAULTS_LAST_BYTES;
    if (!has_given_heads)
        options->storage.head_bytes_max = defaults_head_bytes(options);
    options->storage.seal_bytes_derived = !is_given(source, &options->storage.seal_bytes);
    if (options->storage.seal_bytes_derived)
        options->storage.seal_bytes = defaults_seal_bytes(options, has_given_heads);
}

static void derive_hosts(const struct options_source *source, const struct options_node *own,
                         bool is_inherited)
{
    struct options *options = source->options;

    if (!is_given(source, &options->listen.host))
        exposure_choose(options, own, is_given(source, &options->access.required), is_inherited);
    if (!is_given(source, &options->mqtt.host))
        memcpy(options->mqtt.host, options->listen.host, sizeof options->mqtt.host);
    if (!is_given(source, &options->listen.browser_names) &&
        local_addresses_kind(own->host) == LOCAL_ADDRESSES_NAME && strchr(own->host, ':') == NULL)
        memcpy(options->listen.browser_names, own->host, sizeof own->host);
}

/* Derive the settings that were not given from those that were. */
static void derive(const struct options_source *source, const struct options_node *own)
{
    struct options *options = source->options;
    /* At 100 ms, idle heartbeats share their wake-ups with the workers' periodic work. */
    uint32_t idle_ms = options->raft.election_ms / 3 < 100 ? options->raft.election_ms / 3 : 100;

    if (!is_given(source, &options->node.name))
        (void)snprintf(options->node.name, sizeof options->node.name, "node%" PRIu64,
                       options->node.id);
    if (!is_given(source, &options->listen.native_port))
        options->listen.native_port = own->native_port;
    if (!is_given(source, &options->listen.http_port))
        options->listen.http_port = own->http_port;
    if (!is_given(source, &options->listen.peer_port))
        options->listen.peer_port = own->peer_port;
    if (!is_given(source, &options->listen.admin_socket))
        (void)snprintf(options->listen.admin_socket, sizeof options->listen.admin_socket,
                       "%s/admin.sock", options->node.data_dir);
    if (!is_given(source, &options->node.membership_file)) {
        size_t size = strlen(options->node.data_dir);

        while (size > 1 && options->node.data_dir[size - 1] == '/')
            size--;
        (void)snprintf(options->node.membership_file, sizeof options->node.membership_file,
                       "%.*s.membership", (int)size, options->node.data_dir);
    }
    if (!is_given(source, &options->raft.idle_heartbeat_ms))
        options->raft.idle_heartbeat_ms =
            is_given(source, &options->raft.heartbeat_ms) ? options->raft.heartbeat_ms : idle_ms;
    if (!is_given(source, &options->limits.line_bytes))
        options->limits.line_bytes =
            (uint32_t)(options->limits.body_bytes < MIB ? options->limits.body_bytes : MIB);
    if (!is_given(source, &options->mqtt.packet_bytes))
        options->mqtt.packet_bytes = is_given(source, &options->limits.line_bytes)
                                         ? options->limits.line_bytes
                                         : (uint32_t)(16 * MIB);
    options->tls.demand_locally = options->tls.demand;
    options->tls.lacks_mode =
        options->tls.cert[0] != '\0' && !is_given(source, &options->tls.demand);
    options->access.required_locally = options->access.required;
    options->tls.demand |= options->tls.managed;
    options->access.required |= options->tls.managed;
    derive_from_machine(source);
}

/* ---- Checks over several settings ---------------------------------------------------------- */

static enum err check_nodes(const struct options *options)
{
    uint32_t count = options->cluster.node_count;

    if (!options->cluster.join && !options->cluster.has_map &&
        (count % 2 == 0 || count > OPTIONS_FOUNDERS_MAX))
        return err_set(ERR_INVALID,
                       "%s: the number of nodes must be odd (1, 3, 5, 7 or 9), not %" PRIu32
                       ", to found a site. To join a site, set cluster.join: true",
                       nodes_path, count);
    for (uint32_t i = 0; i < count; i++) {
        const struct options_node *a = &options->cluster.nodes[i];

        if (a->native_port == a->http_port || a->native_port == a->peer_port ||
            a->http_port == a->peer_port)
            return err_set(ERR_INVALID, "%s: node %" PRIu64 " uses the same port twice", nodes_path,
                           a->id);
        for (uint32_t j = 0; j < i; j++) {
            const struct options_node *b = &options->cluster.nodes[j];

            if (a->id == b->id)
                return err_set(ERR_INVALID, "%s: duplicate node id %" PRIu64, nodes_path, a->id);
            if (strcmp(a->host, b->host) == 0 && a->peer_port == b->peer_port)
                return err_set(ERR_INVALID,
                               "%s: nodes %" PRIu64 " and %" PRIu64 " have the same host and "
                               "peer_port",
                               nodes_path, b->id, a->id);
        }
    }
    return ERR_OK;
}

static enum err check_ports(const struct options *options)
{
    const struct {
        const char *path;
        uint16_t port;
    } ports[] = {
        {"listen.native_port", options->listen.native_port},
        {"listen.http_port", options->listen.http_port},
        {"listen.peer_port", options->listen.peer_port},
        {"listen.admin_port", options->listen.admin_port},
        {"tcp.port", options->tcp.port},
        {"mqtt.port", options->mqtt.port},
    };

    for (size_t i = 0; i < sizeof ports / sizeof *ports; i++) {
        for (size_t j = 0; j < i; j++) {
            if (ports[i].port != 0 && ports[i].port == ports[j].port)
                return err_set(ERR_INVALID, "%s and %s are both %u", ports[j].path, ports[i].path,
                               ports[i].port);
        }
    }
    return ERR_OK;
}

static enum err check_listed_names(const char *list)
{
    struct slice name;

    while (name_list_next(&list, &name)) {
        if (memchr(name.data, ':', name.size) != NULL ||
            memchr(name.data, '/', name.size) != NULL || name.data[0] == '*')
            return err_set(ERR_INVALID,
                           "listen.browser_names: %s is not a DNS name such as db.example.com, "
                           "without a port or a wildcard",
                           quote(name).text);
    }
    return ERR_OK;
}

static enum err check_lines(const char *section, const struct options_lines *lines)
{
    struct networks allowed;

    CHECK(networks_parse(lines->allow, &allowed));
    if (lines->port != 0 && allowed.count == 0)
        return err_set(ERR_INVALID,
                       "%s.port requires %s.allow, the networks that may send, such as 10.0.0.0/8",
                       section, section);
    if (strcmp(lines->precision, "auto") != 0 &&
        line_time_unit(lines->precision, strlen(lines->precision)) == 0)
        return err_set(ERR_INVALID, "%s.precision: \"%s\" is not one of auto, ns, us, ms, s, m, h",
                       section, lines->precision);
    return ERR_OK;
}

/* A connection to an IP address does not say which one, so a node goes by its own end of it. Behind
 * a forwarded address, it thus serves programs the same certificate as browsers. */
static enum err check_browser_names(const struct options *options)
{
    const char *list = options->tls.names;
    struct browser_names permitted;
    struct in6_addr address;
    struct slice name;

    if (browser_names_parse(options->tls.browser_names, &permitted) != ERR_OK)
        return err_wrap(ERR_INVALID, "tls.browser_names");
    while (permitted.networks.count > 0 && name_list_next(&list, &name))
        if (name_list_address(name, &address) && !networks_have(&permitted.networks, &address))
            return err_set(ERR_INVALID,
                           "tls.names has %.*s, but tls.browser_names does not, so HTTP clients "
                           "that are forwarded from that address would fail; add it there too",
                           (int)name.size, name.data);
    return ERR_OK;
}

static enum err check_server_cert(const char *list)
{
    struct slice name;
    uint32_t count = 0;

    if (strchr(list, '/') != NULL)
        return err_set(ERR_INVALID, "tls.server_cert names stored secrets, not files; store the "
                                    "certificate and its key with millrace config put secrets/NAME "
                                    "FILE");
    while (name_list_next(&list, &name))
        count++;
    return count <= SERVER_CERT_MAX
               ? ERR_OK
               : err_set(ERR_INVALID, "tls.server_cert names more than %d secrets",
                         SERVER_CERT_MAX);
}

enum err options_check_managed(const struct options *options)
{
    if (!options->tls.managed &&
        (options->tls.browser_names[0] != '\0' || options->tls.server_cert[0] != '\0'))
        return err_set(ERR_INVALID, "tls.browser_names and tls.server_cert need a managed site; "
                                    "see millrace init");
    if (!options->tls.managed && (options->tls.names[0] != '\0' || options->tls.lifetime_ms != 0 ||
                                  options->tls.client_ca[0] != '\0'))
        return err_set(ERR_INVALID,
                       "tls.names, tls.lifetime and tls.client_ca need a managed site; "
                       "see millrace init");
    if (options->tls.lifetime_ms != 0 && options->tls.lifetime_ms < LIFETIME_MS_MIN)
        return err_set(ERR_INVALID, "tls.lifetime must be at least 2d, or 0 for no expiry");
    if (strchr(options->tls.client_ca, '/') != NULL)
        return err_set(ERR_INVALID, "tls.client_ca names stored secrets, not files; store the "
                                    "certificate with millrace config put secrets/NAME FILE");
    if (site_ca_check_names(options->tls.names) != ERR_OK)
        return err_wrap(ERR_INVALID, "tls.names");
    return check_browser_names(options) == ERR_OK ? check_server_cert(options->tls.server_cert)
                                                  : ERR_INVALID;
}

static enum err check_tls(const struct options *options)
{
    bool cert = options->tls.cert[0] != '\0';

    if (cert != (options->tls.key[0] != '\0') || cert != (options->tls.ca[0] != '\0'))
        return err_set(ERR_INVALID, "tls.cert, tls.key and tls.ca must be set together%s",
                       getenv("MILLRACE_TLS_CA") != NULL || getenv("MILLRACE_TLS_CERT") != NULL
                           ? "; the environment has MILLRACE_TLS_CA or MILLRACE_TLS_CERT, which a "
                             "node reads too: unset them if they are meant for a client"
                           : "");
    if (options->tls.managed && (cert || options->tls.deny[0] != '\0'))
        return err_set(ERR_INVALID, "a managed node makes its own certificates; remove tls.cert, "
                                    "tls.key, tls.ca and tls.deny");
    if (!options_has_tls(options) && (options->tls.demand || options->tls.deny[0] != '\0'))
        return err_set(ERR_INVALID, "%s requires tls.cert, tls.key and tls.ca",
                       options->tls.demand ? "tls.mode: demand" : "tls.deny");
    return options_check_managed(options);
}

static enum err check_heartbeat(const char *path, uint32_t heartbeat_ms, uint32_t election_ms)
{
    if (heartbeat_ms <= election_ms / 3)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "%s (%" PRIu32 "ms) is more than a third of raft.election (%" PRIu32
                   "ms): one lost message could trigger an election",
                   path, heartbeat_ms, election_ms);
}

static enum err check_sizes(const struct options *options)
{
    uint64_t part = options->storage.head_bytes_max / options->cluster.shards;

    if (options->databases.rejected_retention_ms > 0 &&
        options->databases.rejected_retention_ms < 60000)
        return err_set(ERR_INVALID, "databases.rejected_retention must be at least one minute, or "
                                    "0 to keep messages as long as rows");
    if (options->databases.retention_ms > 0 && options->databases.retention_ms < 60000)
        return err_set(ERR_INVALID,
                       "databases.retention (%" PRIu64
                       "ms) must be at least a minute, or 0 to keep rows forever",
                       options->databases.retention_ms);
    if (check_heartbeat("raft.heartbeat", options->raft.heartbeat_ms, options->raft.election_ms) !=
            ERR_OK ||
        check_heartbeat("raft.idle_heartbeat", options->raft.idle_heartbeat_ms,
                        options->raft.election_ms) != ERR_OK)
        return ERR_INVALID;
    if (options->log.file_bytes % 4096 != 0)
        return err_set(ERR_INVALID, "log.file_bytes (%" PRIu64 ") is not a multiple of 4KiB",
                       options->log.file_bytes);
    if (options->log.bytes_max / 4 < options->log.file_bytes)
        return err_set(ERR_INVALID,
                       "log.bytes_max (%" PRIu64 ") is less than 4 files of log.file_bytes "
                       "(%" PRIu64 ")",
                       options->log.bytes_max, options->log.file_bytes);
    if (options->log.writes_per_day > 0 && options->log.writes_per_day < WRITES_PER_DAY_MIN)
        return err_set(ERR_INVALID,
                       "log.writes_per_day (%" PRIu64
                       ") must be at least 1GB, or 0 for no budget: commits would wait too long",
                       options->log.writes_per_day);
    if (options->storage.seal_bytes > part / 2)
        return err_set(ERR_INVALID,
                       "storage.seal_bytes (%" PRIu64
                       ") is more than half of a shard's share of storage.head_bytes_max (%" PRIu64
                       " for %" PRIu32 " shards): writes would be rejected during every seal",
                       options->storage.seal_bytes, options->storage.head_bytes_max,
                       options->cluster.shards);
    if (options->limits.body_bytes > options->limits.inflight_bytes)
        return err_set(ERR_INVALID,
                       "limits.body_bytes (%" PRIu64
                       ") is more than limits.inflight_bytes (%" PRIu64
                       "): a request of that size would always be rejected",
                       options->limits.body_bytes, options->limits.inflight_bytes);
    if (options->limits.line_bytes > options->limits.body_bytes)
        return err_set(ERR_INVALID, "limits.line_bytes is more than limits.body_bytes");
    return ERR_OK;
}

static enum err check_backup(const struct options_backup *backup)
{
    if (backup->to[0] != '/')
        return err_set(ERR_INVALID,
                       "backup.to must be an absolute path, such as /var/backups/millrace");
    return ERR_OK;
}

/* The meta leader decides when a backup is due, so a schedule in one node's file would come and go
 * with its leadership. */
static enum err check_own_backup(const struct options_backup *backup)
{
    if (backup->every_ms != 0)
        return err_set(ERR_INVALID, "backup.every applies to the whole site; remove it here, and "
                                    "store it with millrace config set");
    return check_backup(backup);
}

/* All sources were read. Complete the settings and check them. */
static enum err finish(const struct options_source *source, bool is_inherited)
{
    struct options *options = source->options;
    const struct options_node *own = own_node(options);
    enum err err = require(source);

    if (err == ERR_OK)
        err = check_nodes(options);
    if (err != ERR_OK)
        return err;
    if (own == NULL)
        return err_set(ERR_INVALID, "node.id is %" PRIu64 ", but %s has no node with this id",
                       options->node.id, nodes_path);
    derive(source, own);
    derive_hosts(source, own, is_inherited);
    err = check_ports(options);
    if (err == ERR_OK)
        err = check_listed_names(options->listen.browser_names);
    if (err == ERR_OK)
        err = check_lines("udp", &options->udp);
    if (err == ERR_OK)
        err = check_lines("tcp", &options->tcp);
    if (err == ERR_OK)
        err = check_tls(options);
    if (err == ERR_OK)
        err = check_own_backup(&options->backup);
    if (err == ERR_OK)
        err = histogram_range_check(options->prometheus.histogram_ranges);
    if (err == ERR_OK)
        err = fleet_patience_check(options->fleet.patience_by_site);
    if (err == ERR_OK)
        err = check_sizes(options);
    if (err == ERR_OK)
        budget_apply(options);
    return err;
}

enum err options_check_again(struct options *options)
{
    enum err err = check_ports(options);

    if (err == ERR_OK)
        err = check_backup(&options->backup);
    if (err == ERR_OK)
        err = options_check_managed(options);
    if (err == ERR_OK)
        err = histogram_range_check(options->prometheus.histogram_ranges);
    if (err == ERR_OK)
        err = fleet_patience_check(options->fleet.patience_by_site);
    if (err == ERR_OK)
        err = check_sizes(options);
    if (err == ERR_OK)
        budget_apply(options);
    return err;
}

/* ---- Sources in order ---------------------------------------------------------------------- */

static enum err read_file(struct options_source *source, const char *path)
{
    uint8_t *text;
    size_t size;
    enum err err = disk_read_all(disk_system(), path, OPTIONS_FILE_MAX, &text, &size);

    if (err != ERR_OK)
        return err;
    source->name = path;
    err = options_yaml_read(source, (const char *)text, size);
    free(text);
    return err;
}

/* Forget what was read for the settings whose paths begin with `prefix`. */
static void reset_section(struct options_source *source, const char *prefix)
{
    for (size_t i = 0; i < setting_count; i++) {
        const struct setting *setting = &settings[i];

        if (strncmp(setting->path, prefix, strlen(prefix)) != 0)
            continue;
        source->given[i] = false;
        if (setting->initial[0] != '\0')
            CHECK(setting_parse(setting, source->options, setting->initial,
                                strlen(setting->initial)) == ERR_OK);
        else if (setting_is_text(setting->kind))
            ((char *)source->options)[setting->offset] = '\0';
    }
}

/* Whether a tls setting is as in the package's own file, or as in every managed node. */
static bool is_packaged(const char *path, const char *value)
{
    static const char *const endings[][2] = {{"tls.cert", "/tls/node.crt"},
                                             {"tls.key", "/tls/node.key"},
                                             {"tls.ca", "/tls/ca.crt"},
                                             {"tls.mode", "demand"},
                                             {"tls.managed", "true"}};

    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++)
        if (strcmp(path, endings[i][0]) == 0)
            return strcmp(value, endings[i][1]) == 0 || text_has_suffix(value, endings[i][1]);
    return false;
}

/* An error would stop a node that has run with this file, so these settings are only reported. */
static void note_ignored_tls(const struct options_source *source)
{
    char *list = source->options->tls.ignored;

    for (size_t i = 0; i < setting_count; i++) {
        char value[SETTING_TEXT_MAX];
        size_t size = strlen(list);

        if (!source->given[i] || !text_starts_with(settings[i].path, "tls."))
            continue;
        setting_format(&settings[i], source->options, value, sizeof value);
        if (strcmp(value, settings[i].initial) != 0 && !is_packaged(settings[i].path, value))
            (void)snprintf(list + size, sizeof source->options->tls.ignored - size, "%s%s",
                           size > 0 ? ", " : "", settings[i].path);
    }
}

/* A container loses all files but its data directory whenever it is replaced. The environment has
 * not been read yet, but may name that directory. */
static enum err derive_member_file(const struct options_source *source, struct bytes *out)
{
    const struct options *options = source->options;
    const char *dir = getenv("MILLRACE_NODE_DATA_DIR");
    char keys[OPTIONS_PATH_MAX + sizeof "/" KEYRING_FOLDER];
    struct member_file member;

    dir = dir != NULL ? dir : options->node.data_dir;
    (void)snprintf(keys, sizeof keys, "%s/" KEYRING_FOLDER, dir);
    if (dir[0] == '\0' || options->tls.managed || keyring_state(dir) == KEYRING_NONE ||
        member_file_load(keys, &member) != ERR_OK)
        return ERR_OK;
    return member_file_put_settings(
        &member, is_given(source, &options->listen.host) ? options->listen.host : "", out);
}

/* `millrace init` and `millrace join` do not edit the package's file, but write one beside it. */
static enum err read_member_file(struct options_source *source, const char *beside)
{
    const char *slash = strrchr(beside, '/');
    struct bytes derived = {0};
    char path[PATH_MAX];
    bool exists;
    enum err err;

    (void)snprintf(path, sizeof path, "%.*s" OPTIONS_MEMBER_FILE,
                   slash == NULL ? 0 : (int)(slash + 1 - beside), beside);
    exists = strcmp(path, beside) != 0 && access(path, F_OK) == 0;
    err = exists ? ERR_OK : derive_member_file(source, &derived);
    if (err == ERR_OK && (exists || derived.size > 0)) {
        reset_section(source, "cluster.");
        note_ignored_tls(source);
        reset_section(source, "tls.");
        source->lists_given[OPTIONS_LIST_NODES] = false;
        source->name = KEYRING_FOLDER "/member.json";
        err = exists ? read_file(source, path)
                     : options_yaml_read(source, (const char *)derived.data, derived.size);
        source->name = NULL; /* The buffer ends with this function. */
    }
    bytes_fini(&derived);
    if (err == ERR_OK && exists && !source->options->tls.managed)
        return err_set(ERR_INVALID,
                       "%s does not set tls.managed: true; that name is reserved for the file that "
                       "millrace init and millrace join write",
                       path);
    return err;
}

/* Settings for a node without a file. Clients are told the address on which it listens. */
static enum err preset_dev(struct options_source *source, const char *dir)
{
    const char *const values[][2] = {{"node.id", "1"},
                                     {"node.name", "dev"},
                                     {"cluster.id", "dev"},
                                     {"listen.host", "127.0.0.1"}};
    enum err err;

    source->name = "--dev";
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        err = set_one(source, values[i][0], strlen(values[i][0]), values[i][1]);
        CHECK(err == ERR_OK);
    }
    err = set_one(source, nodes_path, strlen(nodes_path), "[{id: 1, host: 127.0.0.1}]");
    CHECK(err == ERR_OK);
    return set_one(source, "node.data_dir", strlen("node.data_dir"), dir);
}

static void publish_dev_ports(struct options *options)
{
    struct options_node *own = &options->cluster.nodes[0];

    own->native_port = options->listen.native_port;
    own->http_port = options->listen.http_port;
    own->peer_port = options->listen.peer_port;
}

static bool has_map(const struct options *options)
{
    char path[OPTIONS_PATH_MAX + sizeof "/" OPTIONS_MAP_FILE];

    (void)snprintf(path, sizeof path, "%s/" OPTIONS_MAP_FILE, options->node.data_dir);
    return access(path, F_OK) == 0;
}

enum err options_load(struct options *ret_options, const char *file, const char *dev,
                      const char *const *sets, size_t set_count)
{
    struct options_source source = {.options = ret_options};
    enum err err = ERR_OK;

    set_defaults(ret_options);
    ret_options->memory.limit = machine_memory_limit("");
    if (dev != NULL)
        err = preset_dev(&source, dev);
    if (err == ERR_OK && file != NULL)
        err = read_file(&source, file);
    if (err == ERR_OK && file != NULL)
        err = read_member_file(&source, file);
    if (err == ERR_OK)
        err = read_environment(&source);
    if (err == ERR_OK)
        err = read_sets(&source, sets, set_count);
    ret_options->cluster.has_map = err == ERR_OK && has_map(ret_options);
    if (err == ERR_OK)
        err = finish(&source, exposure_is_inherited(ret_options->node.data_dir));
    if (err == ERR_OK && dev != NULL && ret_options->cluster.node_count == 1)
        publish_dev_ports(ret_options);
    return err;
}

enum err options_parse(struct options *ret_options, const char *name, const char *text, size_t size)
{
    struct options_source source = {.options = ret_options, .name = name};
    enum err err;

    set_defaults(ret_options);
    err = options_yaml_read(&source, text, size);
    return err == ERR_OK ? finish(&source, false) : err;
}

/* ---- Printing ------------------------------------------------------------------------------ */

static void print_comment(const struct setting *setting, const char *indent, FILE *out)
{
    char range[64];

    setting_range(setting, range, sizeof range);
    (void)fprintf(out, "%s# %s\n%s# ", indent, setting->help, indent);
    if (range[0] != '\0')
        (void)fprintf(out, "%s; ", range);
    if (setting->initial[0] != '\0')
        (void)fprintf(out, "default %s\n", setting->initial);
    else if (setting->derived != NULL)
        (void)fprintf(out, "default: %s\n", setting->derived);
    else
        (void)fprintf(out, "required\n");
}

static void print_nodes(const struct options *options, FILE *out)
{
    (void)fprintf(
        out,
        "  # The nodes that found the site: 1, 3, 5, 7 or 9, with the same ids on all of them.\n"
        "  # With cluster.join, and once the site has a map: this node and any others, as seeds.\n"
        "  # An address listed here overrides the one in the site map.\n"
        "  # Ports are optional and default to native_port 7400, http_port 7401, peer_port 7402.\n"
        "  nodes:\n");
    for (uint32_t i = 0; i < options->cluster.node_count; i++) {
        (void)fprintf(out, "    - {");
        for (size_t j = 0; j < setting_of_nodes_count; j++) {
            (void)fprintf(out, "%s%s: ", j > 0 ? ", " : "", setting_of_nodes[j].path);
            setting_print(&setting_of_nodes[j], &options->cluster.nodes[i], out);
        }
        (void)fprintf(out, "}\n");
    }
}

enum err options_print(const struct options *options, FILE *out)
{
    char section[SETTING_PATH_MAX] = "";

    (void)fprintf(out,
                  "# The effective settings of this node. Each can also be set with --set "
                  "PATH=VALUE or in the\n"
                  "# environment, where limits.body_bytes becomes MILLRACE_LIMITS_BODY_BYTES.\n");
    for (size_t i = 0; i < setting_count; i++) {
        const char *path = settings[i].path;
        const char *dot = strchr(path, '.');
        const char *key = dot != NULL ? dot + 1 : path;
        size_t section_size = dot != NULL ? (size_t)(dot - path) : 0;

        if (strncmp(section, path, section_size) != 0 || section[section_size] != '\0') {
            if (strcmp(section, "cluster") == 0)
                print_nodes(options, out);
            if (strcmp(section, "mqtt") == 0)
                options_mqtt_print(&options->mqtt, out);
            memcpy(section, path, section_size);
            section[section_size] = '\0';
            (void)fprintf(out, section_size > 0 ? "\n%s:\n" : "\n", section);
        }
        print_comment(&settings[i], dot != NULL ? "  " : "", out);
        (void)fprintf(out, "%s%s: ", dot != NULL ? "  " : "", key);
        setting_print(&settings[i], options, out);
        (void)fputc('\n', out);
    }
    budget_print(budget_divided(options), out);
    if (fflush(out) != 0 || ferror(out))
        return err_set(ERR_IO, "cannot write the settings");
    return ERR_OK;
}
