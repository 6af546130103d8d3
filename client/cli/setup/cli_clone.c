#include "client/cli/setup/cli_clone.h"

#include <inttypes.h>

#include "client/cli/common/cli_changes.h"
#include "client/cli/site/cli_redeem.h"
#include "client/common/net/clone_probe.h"
#include "client/common/net/pinned_conn.h"

struct subject {
    const struct cli_directory *directory;
    const struct invitation_token *token;
};

static enum err prepare_probe(const struct cli_machine *machine, const struct member_file *member,
                              struct clone_probe *ret_probe)
{
    ret_probe->listen_host = machine->settings.listen_host;
    ret_probe->native_port = member->node.native_port;
    return keyring_node_key(machine->settings.data_dir, ret_probe->key);
}

static int refuse_copy(const struct cli_machine *machine, const struct cli_directory *directory,
                       const char *host)
{
    return CLI_MACHINE_FAIL(
        machine,
        "this disk is a copy of that of node %" PRIu64 ", which is running at %s, so nothing was "
        "changed. With --set-aside, its files are moved into a subfolder, and the machine can join "
        "with a token or found a site of its own%s",
        directory->member.node.id, host,
        directory->is_running
            ? ". If that address leads back to this machine, stop its node, and run this again"
            : "");
}

/* A running node has made the same probe at its start, and behind NAT it would now find itself. */
static int survey(const struct cli_machine *machine, const void *input, void *result)
{
    const struct cli_directory *directory = input;
    const struct site_node *node = &directory->member.node;
    const struct hardware hardware = hardware_read("");
    struct cli_clone *clone = result;
    struct clone_probe probe;
    enum err err;

    clone->hardware = hardware_compare(&hardware, machine->settings.data_dir);
    if (directory->is_running && clone->hardware != HARDWARE_DIFFERENT)
        return CLI_OK;
    err = prepare_probe(machine, &directory->member, &probe);
    clone->finds_original =
        err == ERR_OK && clone_probe_finds(&probe, node->host, node->native_port);
    return cli_machine_report(machine, err);
}

int cli_clone_survey(const struct cli_machine *machine, const struct cli_directory *directory,
                     struct cli_clone *ret_clone)
{
    return cli_machine_run(machine, survey, directory, ret_clone, sizeof *ret_clone);
}

int cli_clone_check(const struct cli_machine *machine, const struct cli_directory *directory,
                    const struct cli_clone *clone, bool may_have_moved)
{
    if (clone->finds_original)
        return refuse_copy(machine, directory, directory->member.node.host);
    if (clone->hardware != HARDWARE_DIFFERENT || may_have_moved)
        return CLI_OK;
    return CLI_MACHINE_FAIL(machine,
                            "this disk was set up as node %" PRIu64 " on another machine, so "
                            "nothing was changed. If it is a copy, add --set-aside. If it has "
                            "moved here, first run millrace join without a token",
                            directory->member.node.id);
}

static int check_token(const struct cli_machine *machine, const void *input, void *result)
{
    const struct subject *subject = input;
    const struct invitation_site *site = &subject->token->site;
    struct clone_probe probe;
    struct pinned_conn conn;
    enum err err = prepare_probe(machine, &subject->directory->member, &probe);

    (void)result;
    if (err != ERR_OK)
        return cli_machine_report(machine, err);
    for (uint32_t i = 0; i < site->address_count; i++)
        if (clone_probe_finds(&probe, site->addresses[i].host, site->addresses[i].port))
            return refuse_copy(machine, subject->directory, site->addresses[i].host);
    for (uint32_t i = 0; i < site->address_count; i++) {
        if (pinned_conn_open(&conn, site, &site->addresses[i], NULL, CLI_REDEEM_STEP_MS) ==
            ERR_OK) {
            pinned_conn_close(&conn);
            return CLI_OK;
        }
    }
    return cli_error(machine->command, CLI_UNREACHABLE,
                     "no node of the token responds (%s), so this disk may be a copy of that of "
                     "node %" PRIu64 ", and nothing was changed. If it is, add --set-aside; if it "
                     "is the original, run millrace join without a token",
                     err_detail(), subject->directory->member.node.id);
}

int cli_clone_check_token(const struct cli_machine *machine, const struct cli_directory *directory,
                          const struct invitation_token *token)
{
    return cli_machine_run(machine, check_token, &(struct subject){directory, token}, NULL, 0);
}

static int record(const struct cli_machine *machine, const void *input, void *result)
{
    const struct hardware hardware = hardware_read("");
    enum hardware_match match = hardware_compare(&hardware, machine->settings.data_dir);

    (void)input;
    (void)result;
    if (match == HARDWARE_SAME || match == HARDWARE_UNKNOWN)
        return CLI_OK;
    cli_changes_note();
    return cli_machine_report(machine, hardware_record(&hardware, machine->settings.data_dir));
}

int cli_clone_record(const struct cli_machine *machine)
{
    return cli_machine_run(machine, record, NULL, NULL, 0);
}
