/*
 * cli_local.c - `millrace local`: bring a site on this machine up and down; add, kill and start
 * nodes.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/admin/cli_admin.h"
#include "client/cli/admin/cli_cluster.h"
#include "client/cli/admin/cli_site.h"
#include "client/cli/admin/cli_site_socket.h"
#include "client/cli/common/cli.h"
#include "client/cli/output/cli_print.h"
#include "client/lib/client.h"
#include "storage/base/clk.h"
#include "storage/text/plural.h"

static const char usage[] =
    "millrace local up      start a site on localhost and wait until it accepts writes\n"
    "millrace local status  show which nodes are running, and their addresses\n"
    "millrace local add     start one more node, add it to the site and wait for its replicas\n"
    "millrace local kill N  kill node N to simulate a crash (SIGKILL)\n"
    "millrace local start N restart node N\n"
    "millrace local down    stop all nodes gracefully (SIGTERM) and wait until they have exited\n"
    "\n"
    "  --dir DIR          directory of the site (default: ./millrace-local)\n"
    "  --nodes N          up: number of nodes: 1, 3, 5, 7 or 9 (default: 3)\n"
    "  --base-port P      up: node N has the native port P + 10 * N, followed by its HTTP, peer\n"
    "                     and admin ports (default: 7400)\n"
    "  --mqtt-port P      up: node N accepts MQTT on the port P + 10 * N (default: no MQTT)\n"
    "  --mqtt-host IP     up: accept MQTT at this address, by default on the port 1883. With\n"
    "                     0.0.0.0, anyone on the network can write rows (default: 127.0.0.1)\n"
    "  --shards S         up: number of shards of a new site (default: 4)\n"
    "  --workers W        up: worker threads per node (default: 1)\n"
    "  --foreground       up: stay in the foreground, and stop the nodes on Ctrl-C\n"
    "  --zone NAME        add: the zone of the new node\n"
    "  --arbiter          add: the new node is an arbiter beside two data nodes\n"
    "  --timeout DURATION up, add, start, down: maximum time to wait (default: 30s)\n"
    "  --json             print the resulting state as JSON on standard output\n"
    "\n"
    "Nodes are numbered from 0. Node N has the ID N + 1 in millrace status, logs and metrics.\n"
    "To remove it, run millrace cluster remove with that ID. A site has at most 32 nodes.\n"
    "The nodes run $MILLRACED, or else the millraced in the directory of this program.\n"
    "A site keeps the options of up, and what you store with millrace config. The nodes also read\n"
    "DIR/settings.yaml, which may have all sections except node, cluster, listen and workers.\n"
    "All ports but that of MQTT always listen on loopback.\n"
    "\n"
    "Examples\n"
    "  millrace local up --nodes 3 --dir /tmp/site\n"
    "  millrace local kill 1 --dir /tmp/site && millrace status\n"
    "  millrace local start 1 --dir /tmp/site\n"
    "  millrace local add --dir /tmp/site\n"
    "  millrace local down --dir /tmp/site\n"
    "\n" CLI_EXIT_HELP;

enum { LOG_TAIL = 2048, WAIT_MS = 50, NODE_PORTS = 4, MQTT_PORT = 1883 };

struct arguments {
    const char *action;
    const char *dir;
    uint64_t nodes, shards, workers, base_port,
        mqtt_port; /* The values of the options, or 0 if they are not given. */
    uint64_t timeout_s;
    uint64_t node; /* The node to kill or start. */
    const char *zone;
    const char *mqtt_host; /* NULL: it is not given. */
    bool arbiter, foreground, json;
};

static volatile sig_atomic_t interrupted;

static void on_signal(int number)
{
    interrupted = number;
}

static int fail(void)
{
    return cli_error("local", CLI_FAILED, "%s", err_detail());
}

/* ---- Querying the nodes ---- */

static json_t *status_at(const char *addresses, bool all)
{
    struct millrace_options options = {.nodes = addresses, .timeout_ms = 1000};
    json_t *status = NULL;
    struct millrace *m;

    if (addresses[0] == '\0' || millrace_open_as(&options, NULL, &m) != MILLRACE_OK)
        return NULL;
    (void)client_status(m, all, &status);
    millrace_close(m);
    return status;
}

/* Get the admin socket of a member that runs. Returns false if there is none. */
static bool find_socket(const struct cli_site *site, char ret_path[CLI_SITE_PATH_MAX])
{
    for (uint32_t node = 0; node < site->nodes; node++) {
        if (!site->removed[node] && cli_site_pid(site, node) != 0) {
            cli_site_socket_path(site, node, ret_path);
            return true;
        }
    }
    return false;
}

/* Return the result of millrace_status(), which the caller owns, or NULL if no node responds. Set
 * `addresses` to where it was requested last. */
static json_t *fetch_status_from(const struct cli_site *site, bool all,
                                 char addresses[CLI_SITE_PATH_MAX])
{
    json_t *status;

    cli_site_addresses(site, true, addresses);
    status = status_at(addresses, all);
    if (status != NULL)
        return status;
    /* The settings may require TLS or credentials on the ports, but not on the admin socket. */
    return find_socket(site, addresses) ? status_at(addresses, all) : NULL;
}

static json_t *fetch_status(const struct cli_site *site, bool all)
{
    char addresses[CLI_SITE_PATH_MAX];

    return fetch_status_from(site, all, addresses);
}

/* `millrace cluster remove` does not know this directory, so each action checks the site for
 * removed nodes. */
static void note_removed(struct cli_site *site, const json_t *status)
{
    const json_t *retired = json_object_get(json_object_get(status, "site"), "retired");
    bool changed = false;

    for (uint32_t i = 0; i < site->nodes; i++) {
        if (!site->removed[i] && cli_json_has(retired, i + 1))
            changed = site->removed[i] = true;
    }
    if (changed && cli_site_save(site) != ERR_OK)
        cli_error("local", 0, "warning: %s", err_detail());
}

/* ---- The current state ---- */

/* Return the entry of a setting in an admin's status, or NULL. */
static const json_t *find_setting(const json_t *status, const char *path)
{
    const json_t *setting;
    size_t at;

    json_array_foreach(json_object_get(json_object_get(status, "documents"), "settings"), at,
                       setting)
    {
        if (strcmp(cli_json_string(setting, "path"), path) == 0)
            return setting;
    }
    return NULL;
}

/* Where the nodes accept MQTT. The host comes from the stored settings, else from --mqtt-host, else
 * from settings.yaml. */
struct mqtt_address {
    char host[INET6_ADDRSTRLEN];
    bool is_stored, has_port, is_port_stored;
};

/* Query a node. If none responds, the result follows from the options. */
static struct mqtt_address fetch_mqtt(const struct cli_site *site)
{
    char path[CLI_SITE_PATH_MAX];
    json_t *status = find_socket(site, path) ? status_at(path, false) : NULL;
    const json_t *setting = find_setting(status, "mqtt.host");
    const char *host = setting != NULL ? cli_json_string(setting, "value") : site->mqtt_host;
    struct mqtt_address mqtt = {
        .host = "127.0.0.1",
        .is_stored = strcmp(cli_json_string(setting, "source"), "stored") == 0,
        .is_port_stored =
            strcmp(cli_json_string(find_setting(status, "mqtt.port"), "source"), "stored") == 0,
        .has_port =
            site->mqtt_port != 0 || cli_json_integer(json_object_get(status, "mqtt"), "port") != 0,
    };
    int size;

    host += *host == '"'; /* The value is YAML. */
    size = (int)strcspn(host, "\"");
    if (size > 0)
        snprintf(mqtt.host, sizeof mqtt.host, "%.*s", size, host);
    json_decref(status);
    return mqtt;
}

static void print_json(const struct cli_site *site, const char *addresses, const char *mqtt_host)
{
    json_t *nodes = json_array();
    json_t *json;
    char *text;

    for (uint32_t i = 0; i < site->nodes; i++) {
        int port = (int)cli_site_port(site, i);
        pid_t pid = cli_site_pid(site, i);

        json_array_append_new(nodes, json_pack("{s:i, s:i, s:b, s:i, s:i, s:i, s:i, s:i, s:b, s:i}",
                                               "node", (int)i, "server", (int)i + 1, "running",
                                               pid != 0, "pid", (int)pid, "native_port", port,
                                               "http_port", port + 1, "peer_port", port + 2,
                                               "admin_port", port + 3, "removed", site->removed[i],
                                               "mqtt_port", (int)cli_site_mqtt_port(site, i)));
    }
    json = json_pack("{s:o, s:s, s:s, s:i, s:o}", "dir",
                     cli_print_json_text(site->dir, strlen(site->dir)), "address", addresses,
                     "mqtt_host", mqtt_host, "shards", (int)site->shards, "nodes", nodes);
    text = json_dumps(json, JSON_COMPACT);
    puts(text ? text : "{}");
    free(text);
    json_decref(json);
}

static void print_status(const struct cli_site *site, bool json)
{
    const struct mqtt_address mqtt = fetch_mqtt(site);
    char addresses[CLI_SITE_PATH_MAX];

    cli_site_addresses(site, false, addresses);
    if (json) {
        print_json(site, addresses, mqtt.host);
        return;
    }
    for (uint32_t i = 0; i < site->nodes; i++) {
        unsigned port = cli_site_port(site, i);
        pid_t pid = cli_site_pid(site, i);

        if (site->removed[i])
            printf("node %u  removed", (unsigned)i);
        else if (pid)
            printf("node %u  running, pid %-8d native 127.0.0.1:%u  http 127.0.0.1:%u  admin "
                   "127.0.0.1:%u",
                   (unsigned)i, (int)pid, port, port + 1, port + 3);
        else
            printf("node %u  stopped (ID %u in millrace status)", (unsigned)i, (unsigned)i + 1);
        if (!site->removed[i] && pid && site->mqtt_port != 0)
            printf(strchr(mqtt.host, ':') != NULL ? "  mqtt [%s]:%u" : "  mqtt %s:%u", mqtt.host,
                   cli_site_mqtt_port(site, i));
        putchar('\n');
    }
    printf("--node %s\n", addresses);
}

static void refresh(struct cli_site *site)
{
    json_t *status = fetch_status(site, false);

    note_removed(site, status);
    json_decref(status);
}

/* ---- Readiness ---- */

/* Whether each shard has a leader, according to the node that leads it. */
static bool has_all_leaders(const json_t *nodes)
{
    const json_t *shards = json_object_get(json_array_get(nodes, 0), "shards");
    size_t count = json_array_size(shards), led = 0, at, i;
    const json_t *node, *shard;

    json_array_foreach(nodes, at, node)
    {
        json_int_t server = json_integer_value(json_object_get(node, "server"));

        json_array_foreach(json_object_get(node, "shards"), i, shard)
        {
            if (json_integer_value(json_object_get(shard, "leader")) == server)
                led++;
        }
    }
    return count > 0 && led >= count;
}

/* Whether the `running` members respond and are ready, and each shard has a leader. */
static bool is_ready(struct cli_site *site, const bool running[CLI_SITE_NODES_MAX],
                     const json_t *statuses)
{
    bool ready = has_all_leaders(statuses);

    for (size_t at = 0; at < json_array_size(statuses); at++)
        note_removed(site, json_array_get(statuses, at));
    for (uint32_t i = 0; i < site->nodes; i++) {
        if (running[i] && !site->removed[i])
            ready &= cli_json_flag(cli_json_find(statuses, "server", i + 1), "ready");
    }
    return ready;
}

/* A member that should run but has exited; -1 if there is none. A removed node exits too, which is
 * known only once another node has responded. */
static int find_exited(const struct cli_site *site, const bool running[CLI_SITE_NODES_MAX],
                       bool responded)
{
    bool any_runs = false;
    int exited = -1;

    for (uint32_t i = site->nodes; i-- > 0;) {
        if (cli_site_pid(site, i) != 0)
            any_runs = true;
        else if (running[i] && !site->removed[i])
            exited = (int)i;
    }
    return responded || !any_runs ? exited : -1;
}

static long count_lines(const char *path)
{
    FILE *file = fopen(path, "re");
    long count = 0;

    if (file == NULL)
        return 0;
    for (int byte; (byte = getc(file)) != EOF;)
        count += byte == '\n';
    fclose(file);
    return count;
}

/* A node names a line of its generated file, which ends with a copy of settings.yaml. If the log
 * ends with an error in that copy, print it for the file that the user edits, and return true. */
static bool show_settings_error(const struct cli_site *site, uint32_t node, const char *log)
{
    char config[CLI_SITE_PATH_MAX], settings[CLI_SITE_PATH_MAX], *rest;
    const char *last = log, *at;
    long line;

    while ((at = strchr(last, '\n')) != NULL && at[1] != '\0')
        last = at + 1;
    cli_site_path(site, node, "millraced.yaml", config);
    at = strstr(last, config);
    if (at == NULL || at[strlen(config)] != ':')
        return false;
    snprintf(settings, sizeof settings, "%.900s/settings.yaml", site->dir);
    line = strtol(at + strlen(config) + 1, &rest, 10) - count_lines(config) + count_lines(settings);
    if (line > 0)
        fprintf(stderr, "%s:%ld%s", settings, line, rest);
    return line > 0;
}

static void show_log_tail(const struct cli_site *site, uint32_t node)
{
    char path[CLI_SITE_PATH_MAX], text[LOG_TAIL + 1];
    size_t size = 0;
    FILE *file;

    cli_site_path(site, node, "millraced.log", path);
    file = fopen(path, "re");
    if (file) {
        if (fseek(file, -LOG_TAIL, SEEK_END) != 0)
            rewind(file);
        size = fread(text, 1, LOG_TAIL, file);
        fclose(file);
    }
    text[size] = '\0';
    if (!show_settings_error(site, node, text))
        fprintf(stderr, "--- the end of %s\n%s", path, text);
}

/* Wait until the `running` nodes are ready. If a node ends meanwhile, print the end of its log. */
static int wait_ready(struct cli_site *site, const bool running[CLI_SITE_NODES_MAX],
                      uint64_t timeout_s)
{
    int64_t start_ns = clk_wall_ns();
    uint64_t waited_s = 0;
    bool progress = cli_colours(stderr);

    for (;;) {
        json_t *all = fetch_status(site, true);
        const json_t *statuses = json_object_get(all, "nodes");
        bool ready = is_ready(site, running, statuses);
        int exited = find_exited(site, running, json_array_size(statuses) > 0);

        json_decref(all);
        if (ready)
            break;
        if (exited >= 0) {
            show_log_tail(site, (uint32_t)exited);
            return cli_error("local", CLI_FAILED, "node %d exited", exited);
        }
        if (interrupted)
            return cli_error("local", CLI_FAILED, "interrupted; the nodes are still running");
        waited_s = (uint64_t)(clk_wall_ns() - start_ns) / 1000000000;
        if (waited_s >= timeout_s) {
            for (uint32_t i = 0; i < site->nodes; i++)
                if (!site->removed[i])
                    show_log_tail(site, i);
            return cli_error("local", CLI_FAILED,
                             "not all shards have a leader after %" PRIu64
                             " s; the nodes are still running",
                             timeout_s);
        }
        if (progress)
            fprintf(stderr, "\rwaiting for leaders, %" PRIu64 " s", waited_s);
        cli_sleep_ms(WAIT_MS);
    }
    if (progress)
        fputs("\r\033[K", stderr);
    return CLI_OK;
}

/* ---- Actions ------------------------------------------------------------------------------- */

static int stop_all(const struct cli_site *site, uint64_t timeout_s)
{
    int code = CLI_OK;

    for (uint32_t i = 0; i < site->nodes; i++) {
        if (cli_site_pid(site, i) != 0 && cli_site_signal(site, i, SIGTERM) != ERR_OK)
            code = fail();
    }
    for (uint32_t i = 0; i < site->nodes; i++) {
        if (!cli_site_wait_gone(site, i, (uint32_t)timeout_s * 1000))
            code = cli_error("local", CLI_FAILED,
                             "node %u (pid %d) is still running after %" PRIu64
                             " s; kill it with millrace local kill %u",
                             (unsigned)i, (int)cli_site_pid(site, i), timeout_s, (unsigned)i);
    }
    return code;
}

static int stay(const struct cli_site *site, uint64_t timeout_s)
{
    fprintf(stderr, "the nodes are running; press Ctrl-C to stop them\n");
    while (!interrupted) {
        for (uint32_t i = 0; i < site->nodes; i++)
            (void)cli_site_pid(site, i); /* Collects the exit status of nodes that have ended. */
        cli_sleep_ms(WAIT_MS * 4);
    }
    return stop_all(site, timeout_s);
}

/* Another site on these ports would be mistaken for this one, and reported as ready. */
static int check_ports(const struct cli_site *site, uint32_t node)
{
    if (site->removed[node] || cli_site_pid(site, node) != 0)
        return CLI_OK;
    for (uint32_t i = 0; i < NODE_PORTS + (site->mqtt_port != 0u); i++) {
        bool is_mqtt = i == NODE_PORTS;
        uint16_t port =
            (uint16_t)(is_mqtt ? cli_site_mqtt_port(site, node) : cli_site_port(site, node) + i);
        struct in_addr address = {htonl(INADDR_LOOPBACK)};

        if (is_mqtt) /* For an IPv6 address, only loopback is checked here. */
            (void)inet_pton(AF_INET, site->mqtt_host, &address);
        if (cli_port_is_free(ntohl(address.s_addr), port))
            continue;
        if (is_mqtt && errno == EADDRNOTAVAIL)
            return cli_error(
                "local", CLI_FAILED,
                "this machine does not have the address %s; choose another --mqtt-host",
                site->mqtt_host);
        return cli_error("local", CLI_FAILED,
                         "node %u cannot listen on port %u: %s; stop the program that uses it, "
                         "or %s",
                         (unsigned)node, (unsigned)port, strerror(errno),
                         is_mqtt ? "choose another --mqtt-port"
                                 : "create a site with another --base-port");
    }
    return CLI_OK;
}

static uint32_t count_members(const struct cli_site *site)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < site->nodes; i++)
        count += !site->removed[i];
    return count;
}

static int settle_mqtt(struct cli_site *site, const struct arguments *arguments)
{
    const char *host = arguments->mqtt_host;
    uint16_t port = arguments->mqtt_port ? (uint16_t)arguments->mqtt_port : site->mqtt_port;
    bool moves = host != NULL && strcmp(host, site->mqtt_host) != 0;

    if (host != NULL && port == 0)
        port = MQTT_PORT;
    for (uint32_t i = 0; i < site->nodes; i++) {
        if ((moves || port != site->mqtt_port) && cli_site_pid(site, i) != 0)
            return cli_error(
                "local", CLI_FAILED,
                "--mqtt-%s takes effect when nodes start: run millrace local down first",
                moves ? "host" : "port");
    }
    site->mqtt_port = port;
    if (host != NULL)
        snprintf(site->mqtt_host, sizeof site->mqtt_host, "%s", host);
    if (cli_site_mqtt_port(site, site->nodes - 1) > UINT16_MAX)
        return cli_error("local", CLI_USAGE, "--mqtt-port %u leaves no room for %u nodes",
                         (unsigned)site->mqtt_port, (unsigned)site->nodes);
    return CLI_OK;
}

/* Determine the site's settings: from the options, else from the directory, else the defaults. */
static int settle(struct cli_site *site, const struct arguments *arguments)
{
    enum err err = cli_site_load(site);
    int code;

    if (err == ERR_NOT_FOUND) {
        site->nodes = arguments->nodes ? (uint32_t)arguments->nodes : 3;
        site->shards = arguments->shards ? (uint32_t)arguments->shards : 4;
        site->base_port = arguments->base_port ? (uint16_t)arguments->base_port : 7400;
        site->workers = 1;
    } else if (err != ERR_OK) {
        return fail();
    } else if ((arguments->nodes && arguments->nodes != site->nodes - site->added &&
                arguments->nodes != count_members(site)) ||
               (arguments->shards && arguments->shards != site->shards) ||
               (arguments->base_port && arguments->base_port != site->base_port)) {
        return cli_error("local", CLI_FAILED,
                         "the site in %s has %s, %s and base port %u: remove the directory to "
                         "create a different site",
                         site->dir, plural(count_members(site), "node").text,
                         plural(site->shards, "shard").text, (unsigned)site->base_port);
    }
    for (uint32_t i = 0;
         arguments->workers && arguments->workers != site->workers && i < site->nodes; i++)
        if (cli_site_pid(site, i) != 0)
            return cli_error(
                "local", CLI_FAILED,
                "--workers takes effect when nodes start: run millrace local down first");
    if (arguments->workers)
        site->workers = (uint32_t)arguments->workers;
    code = settle_mqtt(site, arguments);
    if (code != CLI_OK)
        return code;
    if (cli_site_port(site, site->nodes) > UINT16_MAX)
        return cli_error("local", CLI_USAGE, "--base-port %u leaves no room for %u nodes",
                         (unsigned)site->base_port, (unsigned)site->nodes);
    for (uint32_t i = 0; i < site->nodes; i++)
        if (check_ports(site, i) != CLI_OK)
            return CLI_FAILED;
    return cli_site_save(site) == ERR_OK ? CLI_OK : fail();
}

/* Only running nodes can tell whether a stored setting overrides an option. The address is
 * remembered, so each start repeats the warning that it is open. */
static int check_mqtt(const struct cli_site *site, const struct arguments *arguments)
{
    const struct mqtt_address mqtt = fetch_mqtt(site);

    if (mqtt.has_port && !text_starts_with(mqtt.host, "127.") && strcmp(mqtt.host, "::1") != 0)
        cli_error("local", 0,
                  "warning: MQTT is open to the network at %s. Unless you set access.required, "
                  "anyone who reaches it can write rows and fill the disk. To close it: %s",
                  mqtt.host,
                  mqtt.is_stored ? "millrace config unset mqtt.host"
                                 : "millrace local down, then up --mqtt-host 127.0.0.1");
    if (mqtt.is_stored && arguments->mqtt_host != NULL &&
        strcmp(mqtt.host, arguments->mqtt_host) != 0)
        return cli_error("local", CLI_FAILED,
                         "the nodes are up, but the stored mqtt.host %s overrides --mqtt-host %s. "
                         "To use the option: "
                         "millrace config unset mqtt.host",
                         mqtt.host, arguments->mqtt_host);
    if (mqtt.is_port_stored && arguments->mqtt_port != 0)
        return cli_error(
            "local", CLI_FAILED,
            "the nodes are up, but the stored mqtt.port overrides --mqtt-port. To use the option: "
            "millrace config unset mqtt.port");
    return CLI_OK;
}

static int up(struct cli_site *site, const struct arguments *arguments)
{
    bool running[CLI_SITE_NODES_MAX] = {false};
    int code = settle(site, arguments);

    for (uint32_t i = 0; code == CLI_OK && i < site->nodes; i++) {
        enum err err = site->removed[i] ? ERR_OK : cli_site_start(site, i);

        running[i] = true;
        if (err != ERR_OK && err != ERR_BUSY)
            code = fail();
        if (err == ERR_BUSY && cli_site_has_old_settings(site, i))
            code = cli_error("local", CLI_FAILED,
                             "node %u was started before settings.yaml changed; run millrace "
                             "local down first",
                             (unsigned)i);
    }
    if (code == CLI_OK)
        code = wait_ready(site, running, arguments->timeout_s);
    if (code != CLI_OK)
        return code;
    if (!arguments->json)
        printf("%s up, %s%s a leader\n",
               plural_either(count_members(site), "node is", "nodes are").text,
               site->shards == 1 ? "" : "all ",
               plural_either(site->shards, "shard has", "shards have").text);
    print_status(site, arguments->json);
    fflush(stdout);
    code = check_mqtt(site, arguments);
    return code == CLI_OK && arguments->foreground ? stay(site, arguments->timeout_s) : code;
}

/* Take the next number whose ID the site has not seen, unless with this node's address: then an
 * earlier `add` was interrupted. */
static int choose_number(struct cli_site *site, const struct millrace_options *connect)
{
    json_t *map = NULL;
    struct millrace *m;
    int code = cli_open("local", connect, &m);

    if (code != CLI_OK)
        return code;
    code = cli_cluster_nodes_fetch("local", m, &map);
    millrace_close(m);
    for (bool taken = true; code == CLI_OK && taken; site->nodes++, site->added++) {
        const json_t *member = cli_json_find(json_object_get(map, "nodes"), "id", site->nodes + 1);

        if (site->nodes == CLI_SITE_NODES_MAX ||
            cli_site_port(site, site->nodes + 1) > UINT16_MAX ||
            cli_site_mqtt_port(site, site->nodes) > UINT16_MAX) {
            code = cli_error("local", CLI_FAILED, "this site has no more node numbers or ports");
            break;
        }
        taken = member != NULL
                    ? cli_json_integer(member, "native_port") != cli_site_port(site, site->nodes)
                    : cli_json_has(json_object_get(map, "retired"), site->nodes + 1);
        site->removed[site->nodes] = taken;
    }
    json_decref(map);
    return code;
}

static int add_to_map(const struct cli_site *site, const struct arguments *arguments,
                      const struct millrace_options *connect)
{
    uint16_t port = (uint16_t)cli_site_port(site, site->nodes - 1);
    struct site_change change = {.verb = SITE_ADD,
                                 .flags = SITE_HAS_ZONE | (arguments->arbiter ? SITE_ARBITER : 0u),
                                 .node = {.id = site->nodes,
                                          .host = "127.0.0.1",
                                          .native_port = port,
                                          .http_port = (uint16_t)(port + 1),
                                          .peer_port = (uint16_t)(port + 2)}};
    struct site_outcome outcome;
    int code;

    snprintf(change.node.zone, sizeof change.node.zone, "%s", arguments->zone);
    code = cli_cluster_change_send("local", connect, &change, &outcome);
    if (code == CLI_OK && outcome.warning[0] != '\0')
        cli_error("local", 0, "warning: %s", outcome.warning);
    return code;
}

/* The map is changed first, so that a refusal leaves nothing behind. */
static int add(struct cli_site *site, const struct arguments *arguments)
{
    char addresses[CLI_SITE_PATH_MAX];
    struct millrace_options connect = {.nodes = addresses,
                                       .timeout_ms = (uint32_t)arguments->timeout_s * 1000};
    json_t *map = NULL;
    int code;

    json_decref(fetch_status_from(site, false, addresses));
    if (addresses[0] == '\0')
        return cli_error("local", CLI_FAILED, "the site is down: start it with millrace local up");
    code = choose_number(site, &connect);
    if (code == CLI_OK)
        code = check_ports(site, site->nodes - 1);
    if (code == CLI_OK)
        code = add_to_map(site, arguments, &connect);
    if (code != CLI_OK)
        return code;
    if (cli_site_save(site) != ERR_OK || cli_site_start(site, site->nodes - 1) != ERR_OK)
        return fail();
    code = cli_cluster_wait_settled("local", &connect, (int64_t)arguments->timeout_s * NS_PER_S,
                                    true, &map);
    json_decref(map);
    if (code != CLI_OK && cli_site_pid(site, site->nodes - 1) == 0) {
        show_log_tail(site, site->nodes - 1);
        return cli_error("local", code, "node %u exited", (unsigned)site->nodes - 1);
    }
    if (code != CLI_OK)
        return cli_error("local", code, "node %u was added; to keep waiting: millrace cluster wait",
                         (unsigned)site->nodes - 1);
    if (!arguments->json)
        printf("node %u was added with the ID %u\n", (unsigned)site->nodes - 1,
               (unsigned)site->nodes);
    print_status(site, arguments->json);
    return CLI_OK;
}

static int start_one(struct cli_site *site, const struct arguments *arguments)
{
    bool running[CLI_SITE_NODES_MAX] = {false};
    int code;

    if (site->removed[arguments->node])
        return cli_error("local", CLI_FAILED,
                         "node %u was removed from the site; add a new one with millrace local add",
                         (unsigned)arguments->node);
    if (check_ports(site, (uint32_t)arguments->node) != CLI_OK)
        return CLI_FAILED;
    if (cli_site_start(site, (uint32_t)arguments->node) != ERR_OK)
        return fail();
    for (uint32_t i = 0; i < site->nodes; i++)
        running[i] = cli_site_pid(site, i) != 0;
    running[arguments->node] = true;
    code = wait_ready(site, running, arguments->timeout_s);
    if (code == CLI_OK)
        print_status(site, arguments->json);
    return code;
}

static int kill_one(const struct cli_site *site, const struct arguments *arguments)
{
    if (cli_site_signal(site, (uint32_t)arguments->node, SIGKILL) != ERR_OK)
        return fail();
    if (!cli_site_wait_gone(site, (uint32_t)arguments->node, 10000))
        return cli_error("local", CLI_FAILED, "node %u is still running",
                         (unsigned)arguments->node);
    print_status(site, arguments->json);
    return CLI_OK;
}

static int run(struct cli_site *site, const struct arguments *arguments)
{
    bool one = strcmp(arguments->action, "kill") == 0 || strcmp(arguments->action, "start") == 0;
    int code;

    if (strcmp(arguments->action, "up") == 0)
        return up(site, arguments);
    if (cli_site_load(site) != ERR_OK)
        return fail();
    if (one && arguments->node >= site->nodes)
        return cli_usage("local", "there is no node %" PRIu64 ": the site has nodes 0 to %u",
                         arguments->node, (unsigned)site->nodes - 1);
    if (strcmp(arguments->action, "kill") == 0)
        return kill_one(site, arguments);
    refresh(site);
    if (strcmp(arguments->action, "add") == 0)
        return add(site, arguments);
    if (strcmp(arguments->action, "start") == 0)
        return start_one(site, arguments);
    if (strcmp(arguments->action, "down") == 0) {
        code = stop_all(site, arguments->timeout_s);
        print_status(site, arguments->json);
        return code;
    }
    print_status(site, arguments->json);
    return CLI_OK;
}

/* ---- Options ------------------------------------------------------------------------------- */

static bool is_ip_address(const char *text)
{
    struct in6_addr address;

    return inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1;
}

/* Parse what follows the options: an action, and for two of them a node. */
static int parse_action(int argc, char **argv, struct arguments *arguments)
{
    static const char *const actions[] = {"up", "down", "status", "add", "kill", "start"};
    bool known = false;
    int at = 1;

    if (argc == 0)
        return cli_usage("local", "expected up, down, status, add, kill N or start N");
    arguments->action = argv[0];
    for (size_t i = 0; i < sizeof actions / sizeof *actions; i++)
        known |= strcmp(arguments->action, actions[i]) == 0;
    if (!known)
        return cli_usage("local", "\"%s\": expected up, down, status, add, kill N or start N",
                         arguments->action);
    if (strcmp(arguments->action, "kill") == 0 || strcmp(arguments->action, "start") == 0) {
        if (at >= argc || !cli_number(argv[at], 0, CLI_SITE_NODES_MAX, &arguments->node))
            return cli_usage("local", "%s requires a node number, starting at 0",
                             arguments->action);
        at++;
    }
    if (at < argc)
        return cli_usage("local", "unexpected argument \"%s\"", argv[at]);
    if (strcmp(arguments->action, "add") != 0 &&
        cli_option_forbid("local", "zone arbiter ", "it is for millrace local add") != CLI_OK)
        return CLI_USAGE;
    if (strlen(arguments->zone) >= SITE_ZONE_MAX)
        return cli_usage("local", "--zone: at most %d bytes are allowed", SITE_ZONE_MAX - 1);
    if (strcmp(arguments->action, "up") != 0)
        return cli_option_forbid("local",
                                 "nodes base-port mqtt-port mqtt-host shards workers foreground ",
                                 "it is for millrace local up");
    if (arguments->nodes > 0 && arguments->nodes % 2 == 0)
        return cli_usage("local", "--nodes %" PRIu64 ": the number of nodes must be odd",
                         arguments->nodes);
    if (arguments->mqtt_host != NULL && !is_ip_address(arguments->mqtt_host))
        return cli_usage("local", "--mqtt-host %s: expected an IP address, such as 0.0.0.0",
                         arguments->mqtt_host);
    return CLI_OK;
}

int cli_local(int argc, char **argv)
{
    static const char range[] = "out of range";
    struct sigaction action = {.sa_handler = on_signal};
    struct arguments arguments = {.dir = "millrace-local", .zone = ""};
    int64_t timeout_ns = 30 * NS_PER_S;
    struct cli_site site = {0};
    const struct cli_option options[] = {
        {"dir", .text = &arguments.dir},
        {"nodes", .number = &arguments.nodes, .min = 1, .max = CLI_SITE_FOUNDERS_MAX,
         .complaint = range},
        {"base-port", .number = &arguments.base_port, .min = 1024, .max = UINT16_MAX,
         .complaint = range},
        {"mqtt-port", .number = &arguments.mqtt_port, .min = 1024, .max = UINT16_MAX,
         .complaint = range},
        {"mqtt-host", .text = &arguments.mqtt_host},
        {"shards", .number = &arguments.shards, .min = 1, .max = 1024, .complaint = range},
        {"workers", .number = &arguments.workers, .min = 1, .max = 64, .complaint = range},
        {"timeout", .duration_ns = &timeout_ns, .min = NS_PER_S, .max = 3600 * NS_PER_S,
         .complaint = range},
        {"zone", .text = &arguments.zone},
        {"arbiter", .flag = &arguments.arbiter},
        {"foreground", .flag = &arguments.foreground},
        {"json", .flag = &arguments.json},
        {0},
    };
    int code = cli_option_parse("local", usage, options, &argc, &argv);

    if (code == CLI_OK)
        code = parse_action(argc, argv, &arguments);
    if (code != CLI_OK)
        return code;
    arguments.timeout_s = (uint64_t)((timeout_ns + NS_PER_S - 1) / NS_PER_S);
    if (cli_site_init(&site, arguments.dir) != ERR_OK)
        return fail();
    /* A local site has no TLS. Empty variables also override client.conf, unlike missing ones. */
    if (setenv("MILLRACE_TLS_CA", "", 1) != 0 || setenv("MILLRACE_TLS_CERT", "", 1) != 0 ||
        setenv("MILLRACE_TLS_KEY", "", 1) != 0)
        return cli_error("local", CLI_FAILED, "out of memory");
    if (strcmp(arguments.action, "add") != 0) {
        sigaction(SIGINT, &action, NULL);
        sigaction(SIGTERM, &action, NULL);
    }
    return run(&site, &arguments);
}
