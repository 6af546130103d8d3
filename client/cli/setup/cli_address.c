#include "client/cli/setup/cli_address.h"

#include <inttypes.h>

#include "client/cli/admin/cli_json.h"
#include "client/cli/common/cli_changes.h"
#include "client/cli/setup/cli_running.h"
#include "client/common/protocol/peer_hints.h"
#include "storage/disk/file.h"

enum {
    POLL_MS = 100,
    SEARCH_MS = 10000, /* For the node to try the addresses of --peer. */
    RECORD_MS = 5000,  /* For a leader to record the address, before the command requests that. */
};

static size_t count_down(const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");
    size_t count = 0;

    for (size_t at = 0; at < json_array_size(nodes); at++)
        count += !cli_json_flag(json_array_get(nodes, at), "up");
    return count;
}

/* ---- Hints ----------------------------------------------------------------------------------- */

int cli_address_check_peers(const char *peers)
{
    struct peer_hints hints;

    if (peers == NULL)
        return CLI_OK;
    if (peer_hints_parse(slice_from_text(peers), &hints) != ERR_OK)
        return cli_usage("join", "--peer: %s", err_detail());
    return CLI_OK;
}

static int save_peers(const struct cli_machine *machine, const void *input, void *result)
{
    json_t *status = cli_running_status(machine);
    bool is_needed = status == NULL || count_down(status) > 0;
    const char *peers = input;

    (void)result;
    json_decref(status);
    if (!is_needed)
        return CLI_OK;
    cli_changes_note();
    return cli_machine_report(machine, disk_replace(disk_system(), machine->settings.data_dir,
                                                    PEER_HINTS_FILE, peers, strlen(peers)));
}

int cli_address_save_peers(const struct cli_machine *machine, const char *peers)
{
    return peers == NULL ? CLI_OK : cli_machine_run(machine, save_peers, peers, NULL, 0);
}

/* ---- Waiting --------------------------------------------------------------------------------- */

/* Whether the address needs nothing more from the peers, of which a single node has none. */
static bool is_recorded(const json_t *status)
{
    const json_t *address = json_object_get(status, "address");

    return json_array_size(json_object_get(status, "nodes")) <= 1 ||
           strcmp(cli_json_string(address, "host"), cli_json_string(address, "mapped")) == 0;
}

/* How long the present state may last before the wait ends. */
static uint64_t patience_ms(const struct cli_machine *machine, const char *peers,
                            const json_t *status)
{
    size_t count = json_array_size(json_object_get(status, "nodes")), down = count_down(status);
    uint32_t timeout_ms = machine->options.timeout_ms;

    if (status == NULL)
        return timeout_ms;
    if (is_recorded(status) && (down == 0 || cli_json_flag(status, "ready")))
        return 0;
    if (cli_json_flag(status, "ready"))
        return RECORD_MS;
    return peers != NULL && 2 * down >= count && SEARCH_MS < timeout_ms ? SEARCH_MS : timeout_ms;
}

static int report_waiting(const struct cli_machine *machine, const char *peers,
                          const json_t *status)
{
    const json_t *failures = json_object_get(status, "peer_failures");
    const char *host = cli_json_string(json_object_get(status, "address"), "host");

    for (size_t at = 0; at < json_array_size(failures); at++)
        cli_error(machine->command, 0, "this node has %s",
                  cli_json_string(json_array_get(failures, at), "detail"));
    if (peers == NULL)
        return CLI_MACHINE_FAIL(
            machine,
            "this node does not reach a majority of its site, and keeps trying. "
            "If the others have moved too, run on each of them: sudo millrace "
            "join --host ITS_ADDRESS --peer %s",
            host);
    printf("Node %" PRId64
           " is at %s, but does not reach a majority of its site yet.\nIt serves as "
           "soon as it does. On each node that has moved, run:\n\n"
           "    sudo millrace join --host ITS_ADDRESS --peer %s\n",
           cli_json_integer(status, "server"), host, host);
    return CLI_OK;
}

static int report_unreached(const struct cli_machine *machine, const json_t *status)
{
    const char *host = cli_json_string(json_object_get(status, "address"), "host");

    return CLI_MACHINE_FAIL(machine,
                            "timed out: the other nodes must reach this one at %s, TCP port %u. If "
                            "they can, run on one of them: millrace cluster add %" PRId64 " %s",
                            host, machine->settings.node.peer_port,
                            cli_json_integer(status, "server"), host);
}

/* Other reasons for a timeout are left to the waits that follow, which explain them. */
static int wait_for_site(const struct cli_machine *machine, const void *peers, void *result)
{
    uint64_t since_ns = clk_now_ns();
    bool *is_waiting = result, was_ready = false;

    for (;; cli_sleep_ms(POLL_MS)) {
        json_t *status = cli_running_status(machine);
        bool is_ready = cli_json_flag(status, "ready"), is_over;
        int code = CLI_OK;

        since_ns = is_ready && !was_ready ? clk_now_ns() : since_ns;
        was_ready |= is_ready;
        is_over = clk_now_ns() - since_ns >= patience_ms(machine, peers, status) * NS_PER_MS;
        *is_waiting = is_over && !is_ready && count_down(status) > 0;
        if (*is_waiting)
            code = report_waiting(machine, peers, status);
        else if (is_over && !is_ready && !is_recorded(status))
            code = report_unreached(machine, status);
        json_decref(status);
        if (is_over)
            return code;
    }
}

int cli_address_wait(const struct cli_machine *machine, const char *peers, bool *ret_is_waiting)
{
    *ret_is_waiting = false;
    if (machine->options.host == NULL && peers == NULL)
        return CLI_OK;
    return cli_machine_run(machine, wait_for_site, peers, ret_is_waiting, sizeof *ret_is_waiting);
}
