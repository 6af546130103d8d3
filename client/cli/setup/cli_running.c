#include "client/cli/setup/cli_running.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "client/cli/admin/cli_cluster.h"
#include "client/cli/common/cli_changes.h"
#include "client/cli/common/cli_size.h"
#include "client/cli/site/cli_config_settings.h"
#include "client/common/net/connect_limits.h"
#include "client/lib/client.h"
#include "client/lib/client_config.h"

enum {
    POLL_MS = 50,
    STATUS_TIMEOUT_MS = 5000,
    PROGRESS_MS = 10000, /* Between two lines that say what the command waits for. */
    CHECK_MS = 5000,     /* For replicas that were just promoted to catch up. */
};

static struct millrace_options socket_of(const struct cli_machine *machine, uint32_t timeout_ms)
{
    return (struct millrace_options){.nodes = machine->settings.socket, .timeout_ms = timeout_ms};
}

int cli_running_connect(const struct cli_machine *machine, struct millrace **ret_m)
{
    struct millrace_options options = socket_of(machine, machine->options.timeout_ms);

    return cli_open(machine->command, &options, ret_m);
}

static json_t *fetch_status(const struct cli_machine *machine, bool all)
{
    struct millrace_options options = socket_of(machine, STATUS_TIMEOUT_MS);
    json_t *status = NULL;
    struct millrace *m;

    if (millrace_open_as(&options, NULL, &m) != MILLRACE_OK)
        return NULL;
    (void)client_status(m, all, &status);
    millrace_close(m);
    return status;
}

json_t *cli_running_status(const struct cli_machine *machine)
{
    return fetch_status(machine, false);
}

const char *cli_running_site_name(const json_t *status)
{
    const char *name = cli_json_string(status, "site_name");

    return name[0] != '\0' ? name : cli_json_string(status, "cluster");
}

static const json_t *members_of(const json_t *status)
{
    return json_object_get(json_object_get(status, "site"), "nodes");
}

bool cli_running_serves(const json_t *status)
{
    return cli_json_flag(status, "ready") ||
           strcmp(cli_json_string(status, "ready_reason"), "restore incomplete") == 0;
}

static bool is_awaited(const json_t *node)
{
    return strcmp(cli_json_string(node, "state"), "awaited") == 0;
}

size_t cli_running_count_awaited(const json_t *status)
{
    const json_t *members = members_of(status);
    size_t count = 0;

    for (size_t at = 0; at < json_array_size(members); at++)
        count += is_awaited(json_array_get(members, at));
    return count;
}

void cli_running_print_awaited(const json_t *status)
{
    const json_t *members = members_of(status);
    const char *separator = cli_running_count_awaited(status) == 1 ? " " : "s ";

    printf("The restore is complete once node");
    for (size_t at = 0; at < json_array_size(members); at++) {
        if (is_awaited(json_array_get(members, at))) {
            printf("%s%" PRId64, separator, cli_json_integer(json_array_get(members, at), "id"));
            separator = ", ";
        }
    }
    printf(" %s joined.%s\n", cli_running_count_awaited(status) == 1 ? "has" : "have",
           cli_json_flag(status, "ready") ? "" : " Until then, queries fail.");
}

/* ---- Ports ----------------------------------------------------------------------------------- */

/* Returns NULL if a connection succeeds, and otherwise the reason. */
static const char *probe(const char *host, int64_t port)
{
    const struct timeval timeout = {.tv_sec = CONNECT_LIMIT_TCP_MS / 1000,
                                    .tv_usec = CONNECT_LIMIT_TCP_MS % 1000 * 1000L};
    const char *reason = "no address";
    struct addrinfo *list;
    char service[24];
    int error;

    (void)snprintf(service, sizeof service, "%" PRId64, port);
    error = getaddrinfo(host, service, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list);
    if (error != 0)
        return gai_strerror(error);
    for (const struct addrinfo *at = list; at != NULL && reason != NULL; at = at->ai_next) {
        int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

        if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
            connect(fd, at->ai_addr, at->ai_addrlen) == 0)
            reason = NULL;
        else
            reason = strerror(errno == EINPROGRESS ? ETIMEDOUT : errno);
        if (fd >= 0)
            (void)close(fd);
    }
    freeaddrinfo(list);
    return reason;
}

static void report_ports(const struct cli_machine *machine, const json_t *status)
{
    static const char *const keys[] = {"native_port", "http_port", "peer_port"};
    const json_t *members = members_of(status);

    for (size_t at = 0; at < json_array_size(members); at++) {
        const json_t *node = json_array_get(members, at);
        const char *host = cli_json_string(node, "host");

        if (cli_json_integer(node, "id") == cli_json_integer(status, "server") || host[0] == '\0')
            continue;
        for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
            const char *reason = probe(host, cli_json_integer(node, keys[i]));

            if (reason != NULL)
                cli_error(
                    machine->command, 0,
                    "this machine cannot reach node %" PRId64 " at %s, TCP port %" PRId64 ": %s",
                    cli_json_integer(node, "id"), host, cli_json_integer(node, keys[i]), reason);
        }
    }
}

/* ---- Waiting --------------------------------------------------------------------------------- */

static const char *reason_of(const json_t *status)
{
    const char *waits_for = cli_json_string(json_object_get(status, "site"), "waits_for");

    if (status == NULL)
        return "the node does not respond at its admin socket; see its log";
    if (!cli_json_flag(status, "ready"))
        return cli_json_string(status, "ready_detail");
    return waits_for[0] != '\0' ? waits_for : "the node is copying its replicas";
}

static int time_out(const struct cli_machine *machine, const json_t *status)
{
    const json_t *failures = json_object_get(status, "peer_failures"),
                 *members = members_of(status);
    const json_t *own = cli_json_find(members, "id", cli_json_integer(status, "server"));

    cli_error(machine->command, 0, "timed out: %s", reason_of(status));
    for (size_t i = 0; i < json_array_size(failures); i++)
        cli_error(machine->command, 0, "this node has %s",
                  cli_json_string(json_array_get(failures, i), "detail"));
    report_ports(machine, status);
    if (own != NULL && json_array_size(members) > 1)
        cli_error(machine->command, 0,
                  "the other nodes must reach this one at %s, TCP port %" PRId64,
                  cli_json_string(own, "host"), cli_json_integer(own, "peer_port"));
    return CLI_MACHINE_FAIL(machine, "the node keeps trying; run this command again to finish");
}

static uint64_t sum_of(const json_t *list, const char *key)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < json_array_size(list); i++)
        sum += (uint64_t)cli_json_integer(json_array_get(list, i), key);
    return sum;
}

/* A number that changes whenever a copy or the site map advances. */
static uint64_t progress_of(const json_t *status)
{
    const json_t *site = json_object_get(status, "site");
    const json_t *rejoining = json_object_get(status, "rejoining");

    return (uint64_t)cli_json_integer(site, "version") + json_array_size(rejoining) +
           sum_of(json_object_get(site, "moves"), "copied_bytes") + sum_of(rejoining, "bytes_done");
}

static void show_progress(const struct cli_machine *machine, const json_t *status)
{
    const json_t *rejoining = json_object_get(status, "rejoining");
    char done[CLI_SIZE_SIZE], total[CLI_SIZE_SIZE];

    cli_size_format(sum_of(rejoining, "bytes_done"), done);
    cli_size_format(sum_of(rejoining, "bytes_total"), total);
    if (sum_of(rejoining, "bytes_total") > 0)
        cli_error(machine->command, 0, "%s (%s of %s copied)", reason_of(status), done, total);
    else
        cli_error(machine->command, 0, "%s", reason_of(status));
}

static bool is_ready(const json_t *status)
{
    return cli_running_serves(status) && members_of(status) != NULL;
}

static int wait_until(const struct cli_machine *machine, bool (*is_done)(const json_t *status),
                      json_t **ret_status)
{
    uint64_t advanced_ns = clk_now_ns(), shown_ns = advanced_ns, progress = 0;

    for (;; cli_sleep_ms(POLL_MS)) {
        json_t *status = fetch_status(machine, false);
        uint64_t now_ns = clk_now_ns();
        int code = CLI_OK;

        if (is_done(status)) {
            *ret_status = status;
            return CLI_OK;
        }
        if (status != NULL && progress_of(status) != progress) {
            progress = progress_of(status);
            advanced_ns = now_ns;
        }
        if (strcmp(cli_json_string(status, "ready_reason"), "founding failed") == 0)
            code = CLI_MACHINE_FAIL(machine, "%s", reason_of(status));
        else if (is_ready(status) && cli_json_flag(json_object_get(status, "site"), "lacks_space"))
            code = CLI_MACHINE_FAIL(machine,
                                    "%s. This node is a member, and the site copies the missing "
                                    "replicas once there is space; run this command again to check",
                                    reason_of(status));
        else if (now_ns - advanced_ns > (uint64_t)machine->options.timeout_ms * NS_PER_MS)
            code = time_out(machine, status);
        else if (now_ns - shown_ns > (uint64_t)PROGRESS_MS * NS_PER_MS) {
            show_progress(machine, status);
            shown_ns = now_ns;
        }
        json_decref(status);
        if (code != CLI_OK)
            return code;
    }
}

int cli_running_wait_ready(const struct cli_machine *machine, json_t **ret_status)
{
    return wait_until(machine, is_ready, ret_status);
}

static bool is_settled(const json_t *status)
{
    return is_ready(status) &&
           (cli_json_flag(json_object_get(status, "site"), "settled") ||
            cli_running_count_awaited(status) > 0) &&
           json_array_size(json_object_get(status, "rejoining")) == 0;
}

/* This promises only what `millrace cluster check` confirms. */
static void print_tolerance(const struct cli_machine *machine, size_t node_count)
{
    uint64_t end_ns = clk_now_ns() + (uint64_t)CHECK_MS * NS_PER_MS;

    if (node_count < 3) {
        puts(node_count == 1 ? "It has the only copy of the data."
                             : "With two nodes, writes stop while either is down.");
        return;
    }
    for (bool is_last = false; !is_last; cli_sleep_ms(POLL_MS)) {
        json_t *all = fetch_status(machine, true),
               *check = all ? cli_cluster_check_site(all) : NULL;
        const char *reason =
            json_string_value(json_array_get(json_object_get(check, "reasons"), 0));

        is_last = cli_json_flag(check, "ok") || clk_now_ns() > end_ns;
        if (cli_json_flag(check, "ok"))
            puts("Any one node can fail.");
        else if (is_last)
            printf("No further node may fail: %s.\n", reason ? reason : "the nodes do not respond");
        json_decref(check);
        json_decref(all);
    }
}

int cli_running_wait_replicas(const struct cli_machine *machine, const struct member_file *member)
{
    struct millrace_options options = socket_of(machine, 0);
    json_t *status = NULL, *site = NULL;
    const json_t *members, *own;
    int code = wait_until(machine, is_settled, &status);

    if (code == CLI_OK && cli_running_count_awaited(status) > 0) {
        report_ports(machine, status);
        printf("Node %" PRIu64 " has joined %s. ", member->node.id, cli_running_site_name(status));
        cli_running_print_awaited(status);
        json_decref(status);
        return CLI_OK;
    }
    if (code == CLI_OK)
        code = cli_cluster_wait_settled(machine->command, &options,
                                        (int64_t)machine->options.timeout_ms * NS_PER_MS, false,
                                        &site);
    members = json_object_get(site, "nodes");
    own = cli_json_find(members, "id", (int64_t)member->node.id);
    if (status != NULL)
        report_ports(machine, status);
    if (code == CLI_OK) {
        printf("Node %" PRIu64 " %s %s%s. ", member->node.id,
               member->invitation.text[0] != '\0' ? "has joined" : "belongs to",
               cli_running_site_name(status),
               cli_json_flag(own, "arbiter") ? " as its arbiter" : ", and has its replicas");
        print_tolerance(machine, json_array_size(members));
    }
    json_decref(site);
    json_decref(status);
    return code;
}

/* ---- Changes --------------------------------------------------------------------------------- */

static bool has_map(const json_t *status)
{
    return members_of(status) != NULL;
}

int cli_running_move(const struct cli_machine *machine, const struct site_node *node)
{
    struct millrace_options options = socket_of(machine, machine->options.timeout_ms);
    struct site_change change = {.verb = SITE_ADD, .node = *node};
    struct site_outcome outcome;
    json_t *status = NULL;
    int code = wait_until(machine, has_map, &status);
    const json_t *own = cli_json_find(members_of(status), "id", (int64_t)node->id);

    change.flags = cli_json_flag(own, "arbiter") ? SITE_ARBITER : 0;
    if (own != NULL && strcmp(cli_json_string(own, "host"), node->host) != 0) {
        cli_changes_note();
        code = cli_cluster_change_send(machine->command, &options, &change, &outcome);
    }
    json_decref(status);
    return code;
}

static enum err add_name(struct millrace *m, const struct document *stored, const char *name)
{
    struct config_edit edit = {.edit.name = slice_from_text(DOCUMENT_SETTINGS),
                               .base = stored != NULL ? stored->version : 0};
    struct config_outcome outcome = {0};
    json_t *map = json_object();
    struct bytes text = {0};
    enum err err = stored == NULL
                       ? ERR_OK
                       : cli_config_settings_read(map, DOCUMENT_SETTINGS, document_body(stored));

    if (err == ERR_OK && json_object_get(map, "site.name") == NULL &&
        (err = cli_config_settings_add(map, "site.name", NULL, slice_from_text(name))) == ERR_OK) {
        cli_changes_note();
        cli_config_settings_write(map, &text);
        edit.edit.body = bytes_text(&text);
        err = text.failed ? err_set(ERR_NO_MEMORY, "no memory for the settings")
                          : client_config_change(m, &edit, 1, 0, &outcome);
    }
    if (err == ERR_OK && outcome.result == CONFIG_CONFLICT)
        err = err_set(ERR_BUSY, "the settings have changed meanwhile; run the command again");
    bytes_fini(&text);
    json_decref(map);
    return err;
}

int cli_running_store_name(const struct cli_machine *machine, struct millrace *m, const char *name)
{
    struct config_listing listing;
    enum err err = client_config_read(m, DOCUMENT_SETTINGS, false, &listing);

    if (err == ERR_OK) {
        err = add_name(m, documents_find(&listing.documents, slice_from_text(DOCUMENT_SETTINGS)),
                       name);
        documents_fini(&listing.documents);
    }
    return err == ERR_OK ? CLI_OK
                         : CLI_MACHINE_FAIL(machine, "cannot store site.name: %s", err_detail());
}
