/*
 * cli_cluster_wait.c - `millrace cluster wait`: until all replicas are in place.
 *
 * A poll succeeds if three checks pass, the cheapest first:
 *
 *    1. Some node says that the site is settled.
 *    2. The meta leader has no newer map than that node. An empty dry run returns its version.
 *    3. Every node that is up is ready, and copies no replica.
 *
 * The node that the user named may be removed meanwhile. After a failed request, the command
 * therefore alternates between the user's addresses and those of the members that stay.
 */
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/admin/cli_cluster.h"
#include "client/cli/common/cli_size.h"
#include "client/common/protocol/time_limits.h"
#include "client/lib/client.h"
#include "storage/base/clk.h"

enum {
    POLL_MS_MIN = 50,
    POLL_MS_MAX = 1000,
    REQUEST_TIMEOUT_MS = 3000,
    SEEDS_MAX = 16,
    SEEDS_SIZE = SEEDS_MAX * (SITE_HOST_MAX + sizeof ",[]:65535"),
    REASON_SIZE = 512,
    /* The time between lines of progress, if the reason has changed and if it has not. */
    NEWS_MS = 1000,
    REPEAT_MS = 10000,
};

enum poll { POLL_DONE, POLL_AGAIN, POLL_RECONNECT, POLL_DENIED };

struct waiter {
    const char *command;
    struct millrace_options given;
    struct millrace *m; /* Owned; NULL while it is not connected. */
    bool may_leave;     /* The given node may be removed. */
    bool uses_members;  /* The next connection goes to the members of `site`. */
    json_t *site;       /* Owned: the newest that was seen. */
    char reason[REASON_SIZE], shown[REASON_SIZE];
    uint64_t shown_ns;
};

static enum poll give_reason(struct waiter *waiter, enum poll result, const char *format, ...)
    PRINTF_LIKE(3, 4);

static enum poll give_reason(struct waiter *waiter, enum poll result, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(waiter->reason, sizeof waiter->reason, format, args);
    va_end(args);
    return result;
}

/* Credentials that the admin socket did not need may be missing for the other addresses. */
static enum poll failed(struct waiter *waiter, enum millrace_code code)
{
    return give_reason(
        waiter, code == MILLRACE_DENIED && !waiter->uses_members ? POLL_DENIED : POLL_RECONNECT,
        "%s: %s", millrace_code_name(code), millrace_last_error(waiter->m));
}

/* ---- Connecting ------------------------------------------------------------------------------ */

/* A node that was removed or is cut off reports all others as down, so those count too, but
 * come last. Returns whether there is any. */
static bool list_members(const json_t *site, char ret_seeds[SEEDS_SIZE])
{
    static const char *const states[] = {"active", "down"};
    size_t at, used = 0, count = 0;
    const json_t *node;

    for (size_t state = 0; state < sizeof states / sizeof *states; state++) {
        json_array_foreach(json_object_get(site, "nodes"), at, node)
        {
            const char *host = cli_json_string(node, "host");

            if (strcmp(cli_json_string(node, "state"), states[state]) == 0 && count++ < SEEDS_MAX)
                used += (size_t)snprintf(ret_seeds + used, SEEDS_SIZE - used,
                                         strchr(host, ':') ? "%s[%.63s]:%u" : "%s%.63s:%u",
                                         used > 0 ? "," : "", host,
                                         (unsigned)(uint16_t)cli_json_integer(node, "native_port"));
        }
    }
    return used > 0;
}

static enum poll reconnect(struct waiter *waiter)
{
    struct millrace_options options = waiter->given;
    char seeds[SEEDS_SIZE];
    enum millrace_code code;

    if (waiter->uses_members && list_members(waiter->site, seeds))
        options.nodes = seeds;
    code = millrace_open_as(&options, NULL, &waiter->m);
    return code == MILLRACE_OK ? POLL_DONE : failed(waiter, code);
}

static void disconnect(struct waiter *waiter)
{
    if (waiter->m != NULL)
        millrace_close(waiter->m);
    waiter->m = NULL;
}

/* ---- The three checks ------------------------------------------------------------------------ */

static enum poll fetch_status(struct waiter *waiter, bool all, json_t **ret_status)
{
    enum millrace_code code = client_status(waiter->m, all, ret_status);

    return code == MILLRACE_OK ? POLL_DONE : failed(waiter, code);
}

/* A node that seems to be down may be running, behind a firewall or with another certificate. */
static void add_peer_failure(struct waiter *waiter, const json_t *status)
{
    const json_t *failure = json_array_get(json_object_get(status, "peer_failures"), 0);
    size_t used = strlen(waiter->reason);

    if (failure != NULL)
        (void)snprintf(waiter->reason + used, sizeof waiter->reason - used,
                       "; node %" PRId64 " has %s", cli_json_integer(status, "server"),
                       cli_json_string(failure, "detail"));
}

/* A node that was removed or is cut off hears of no meta leader, and would never learn more. */
static enum poll take_site(struct waiter *waiter, const json_t *status)
{
    json_t *site = json_object_get(status, "site");
    int64_t id = cli_json_integer(status, "server");

    if (strcmp(cli_json_string(site, "site_id"), cli_json_string(waiter->site, "site_id")) != 0)
        return give_reason(waiter, POLL_RECONNECT, "node %" PRId64 " has no map of this site", id);
    if (cli_json_integer(site, "version") < cli_json_integer(waiter->site, "version"))
        return give_reason(waiter, POLL_RECONNECT, "node %" PRId64 " has a stale site map", id);
    json_decref(waiter->site);
    waiter->site = json_incref(site);
    if (cli_json_flag(site, "settled"))
        return POLL_DONE;
    return give_reason(waiter,
                       cli_json_integer(json_object_get(site, "meta"), "leader") == 0
                           ? POLL_RECONNECT
                           : POLL_AGAIN,
                       "%s", cli_json_string(site, "waits_for"));
}

static enum poll check_settled(struct waiter *waiter)
{
    json_t *status = NULL;
    enum poll result = fetch_status(waiter, false, &status);

    if (result == POLL_DONE)
        result = take_site(waiter, status);
    if (result != POLL_DONE)
        add_peer_failure(waiter, status);
    json_decref(status);
    return result;
}

static enum poll check_version(struct waiter *waiter)
{
    const struct site_change nothing = {.verb = SITE_SET, .flags = SITE_DRY_RUN};
    struct site_outcome outcome;
    enum millrace_code code = client_order_change(waiter->m, &nothing, &outcome);

    if (code != MILLRACE_OK)
        return failed(waiter, code);
    if (outcome.version > (uint64_t)cli_json_integer(waiter->site, "version"))
        return give_reason(waiter, POLL_AGAIN, "the newest site map has not reached all nodes");
    return POLL_DONE;
}

static enum poll check_node(struct waiter *waiter, const json_t *member, const json_t *statuses)
{
    int64_t id = cli_json_integer(member, "id");
    const json_t *status = cli_json_find(statuses, "server", id);

    if (!cli_json_flag(member, "up"))
        return cli_json_flag(status, "ready")
                   ? give_reason(waiter, POLL_AGAIN, "node %" PRId64 " has not reported yet", id)
                   : POLL_DONE;
    if (status == NULL) /* A new connection also gets the newest list of nodes. */
        return give_reason(
            waiter, POLL_RECONNECT, "node %" PRId64 " does not respond at %s, port %" PRId64, id,
            cli_json_string(member, "host"), cli_json_integer(member, "native_port"));
    if (!cli_json_flag(status, "ready"))
        return give_reason(waiter, POLL_AGAIN, "node %" PRId64 " is not ready: %s", id,
                           cli_json_string(status, "ready_detail"));
    /* A node that has lost its disk is ready before the leaders know what it lacks. */
    if (json_array_size(json_object_get(status, "rejoining")) > 0)
        return give_reason(waiter, POLL_AGAIN, "node %" PRId64 " is copying its replicas", id);
    return POLL_DONE;
}

static enum poll check_ready(struct waiter *waiter)
{
    const json_t *members = json_object_get(waiter->site, "nodes");
    json_t *all = NULL;
    enum poll result = fetch_status(waiter, true, &all);

    for (size_t at = 0; result == POLL_DONE && at < json_array_size(members); at++)
        result = check_node(waiter, json_array_get(members, at), json_object_get(all, "nodes"));
    json_decref(all);
    return result;
}

static enum poll poll_once(struct waiter *waiter)
{
    enum poll result = waiter->m == NULL ? reconnect(waiter) : POLL_DONE;

    if (result == POLL_DONE)
        result = check_settled(waiter);
    if (result == POLL_DONE)
        result = check_version(waiter);
    if (result == POLL_DONE)
        result = check_ready(waiter);
    if (result == POLL_RECONNECT) {
        disconnect(waiter);
        waiter->uses_members = waiter->may_leave && !waiter->uses_members;
    }
    return result;
}

/* ---- Waiting --------------------------------------------------------------------------------- */

static void show_progress(struct waiter *waiter, uint64_t now_ns)
{
    const json_t *moves = json_object_get(waiter->site, "moves"), *move;
    uint64_t after_ms = strcmp(waiter->reason, waiter->shown) != 0 ? NEWS_MS : REPEAT_MS;
    char copied[CLI_SIZE_SIZE], total[CLI_SIZE_SIZE];
    uint64_t copied_bytes = 0, bytes = 0;
    size_t at;

    if (now_ns - waiter->shown_ns < after_ms * NS_PER_MS)
        return;
    json_array_foreach(moves, at, move)
    {
        copied_bytes += (uint64_t)cli_json_integer(move, "copied_bytes");
        bytes += (uint64_t)cli_json_integer(move, "bytes");
    }
    cli_size_format(copied_bytes, copied);
    cli_size_format(bytes, total);
    if (bytes > 0)
        cli_error(waiter->command, 0, "%s (%s of %s copied)", waiter->reason, copied, total);
    else if (after_ms == NEWS_MS)
        cli_error(waiter->command, 0, "%s", waiter->reason);
    memcpy(waiter->shown, waiter->reason, sizeof waiter->shown);
    waiter->shown_ns = now_ns;
}

static int poll_until(struct waiter *waiter, uint64_t end_ns)
{
    for (uint32_t pause_ms = POLL_MS_MIN;; pause_ms += pause_ms < POLL_MS_MAX ? pause_ms / 16 : 0) {
        enum poll result = poll_once(waiter);
        uint64_t now_ns = clk_now_ns();

        if (result == POLL_DONE)
            return CLI_OK;
        if (result == POLL_DENIED)
            return cli_error(waiter->command, CLI_FAILED, "%s", waiter->reason);
        if (now_ns >= end_ns)
            return cli_error(waiter->command, CLI_FAILED, "timed out: %s", waiter->reason);
        show_progress(waiter, now_ns);
        cli_sleep_ms(pause_ms);
    }
}

int cli_cluster_wait_settled(const char *command, const struct millrace_options *connect,
                             int64_t timeout_ns, bool may_leave, json_t **ret_site)
{
    struct waiter waiter = {
        .command = command, .given = *connect, .may_leave = may_leave, .shown_ns = clk_now_ns()};
    uint64_t end_ns = clk_now_ns() + (uint64_t)timeout_ns;
    const json_t *node;
    size_t at;
    int code;

    /* With no other node to turn to, a request gets all of its time. */
    waiter.given.timeout_ms = may_leave ? REQUEST_TIMEOUT_MS : TIME_LIMIT_REQUEST_MS;
    code = cli_open(command, &waiter.given, &waiter.m);
    if (code == CLI_OK)
        code = cli_cluster_nodes_fetch(command, waiter.m, &waiter.site);
    if (code == CLI_OK)
        code = poll_until(&waiter, end_ns);
    disconnect(&waiter);
    if (code != CLI_OK) {
        json_decref(waiter.site);
        return code;
    }
    json_array_foreach(json_object_get(waiter.site, "nodes"), at, node)
    {
        if (!cli_json_flag(node, "up"))
            cli_error(command, 0, "warning: node %" PRId64 " is %s", cli_json_integer(node, "id"),
                      cli_json_string(node, "state"));
    }
    *ret_site = waiter.site;
    return CLI_OK;
}

int cli_cluster_wait(int argc, char **argv)
{
    struct cli_cluster_common common = {0};
    int64_t timeout_ns = INT64_C(2) * 3600 * NS_PER_S;
    const struct cli_option options[] = {
        CLI_CLUSTER_OPTIONS(&common),
        {"timeout", .duration_ns = &timeout_ns, .complaint = "expected a duration such as 2h"},
        {0},
    };
    json_t *site = NULL;
    int code = cli_cluster_parse(options, 0, &argc, &argv);

    if (code == CLI_OK)
        code = cli_cluster_wait_settled("cluster", &common.connect, timeout_ns, true, &site);
    if (code == CLI_OK && common.json)
        cli_json_print(site);
    else if (code == CLI_OK)
        puts("all replicas are in place");
    json_decref(site);
    return code;
}
