#include "client/cli/setup/cli_setup.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/admin/cli_invite.h"
#include "client/cli/admin/cli_json.h"
#include "client/cli/common/cli_changes.h"
#include "client/cli/setup/cli_address.h"
#include "client/cli/setup/cli_running.h"
#include "client/lib/client_ca.h"

/* It exists while the gateway's files may be newer than what the gateway has read. */
#define GATEWAY_STALE "gateway-site.reloading"

int cli_setup_open(struct cli_setup *setup, const char *command,
                   const struct cli_machine_options *options)
{
    int code = cli_machine_open(&setup->machine, command, options, true);

    if (code == CLI_OK)
        code = cli_machine_run(&setup->machine, cli_directory_survey, NULL, &setup->directory,
                               sizeof setup->directory);
    if (code == CLI_OK && setup->directory.member.cluster[0] != '\0')
        code = cli_clone_survey(&setup->machine, &setup->directory, &setup->clone);
    return code;
}

int cli_setup_check(const struct cli_setup *setup, bool sets_aside)
{
    const struct cli_machine *machine = &setup->machine;
    /* An earlier run has checked a founder's ports, and its node may have opened them just now. */
    bool may_listen = setup->directory.is_running ||
                      (setup->directory.keys == KEYRING_FOUNDER && machine->has_member_file);
    int code = may_listen ? CLI_OK : cli_machine_check_ports(machine);

    if (setup->directory.is_running && sets_aside && machine->options.no_start)
        return CLI_MACHINE_FAIL(machine, "a node is running in %s; stop it first",
                                machine->settings.data_dir);
    return code == CLI_OK ? cli_machine_check_config(machine) : code;
}

int cli_setup_disable(const struct cli_setup *setup)
{
    int code = cli_machine_systemctl(&setup->machine, "disable", CLI_MACHINE_NODE_UNIT);

    return code == CLI_OK ? cli_machine_systemctl(&setup->machine, "stop", CLI_MACHINE_NODE_UNIT)
                          : code;
}

static int tidy_directory(const struct cli_machine *machine, const void *input, void *result)
{
    const struct cli_setup *setup = input;

    (void)result;
    cli_directory_drop_stagings(machine);
    if (strcmp(setup->member.node.host, setup->directory.member.node.host) == 0)
        return CLI_OK;
    cli_changes_note();
    return cli_machine_report(
        machine, cli_directory_save_member(machine->settings.data_dir, &setup->member));
}

int cli_setup_resume(struct cli_setup *setup, bool may_have_moved)
{
    const struct cli_machine *machine = &setup->machine;
    int code = cli_clone_check(machine, &setup->directory, &setup->clone, may_have_moved);

    if (code != CLI_OK)
        return code;
    setup->has_new_keys = setup->clone.hardware == HARDWARE_DIFFERENT;
    setup->may_have_moved = may_have_moved;
    setup->member = setup->directory.member;
    if (setup->member.cluster[0] == '\0')
        return CLI_MACHINE_FAIL(
            machine,
            "%s/keys/member.json is missing or corrupt; write " CLI_MACHINE_MEMBER_FILE
            " by hand, or replace this node",
            machine->settings.data_dir);
    if (machine->options.host != NULL)
        (void)snprintf(setup->member.node.host, SITE_HOST_MAX, "%s", machine->options.host);
    return cli_machine_run(machine, tidy_directory, setup, NULL, 0);
}

/* ---- member.yaml ----------------------------------------------------------------------------- */

static void explain_budget(const struct cli_setup *setup)
{
    printf("The data is on %.7s, so the node has a write budget of 5 GB a day. Above 11 small "
           "commits a second,\neach can then wait up to 96 ms. To change that, set "
           "log.writes_per_day in %s, and run millrace join.\n",
           setup->directory.flash, setup->machine.config);
}

/* The node stops first. Otherwise a repeat could not tell whether it has read the new file. */
static int write_member(const struct cli_setup *setup, bool *ret_needs_restart)
{
    const struct cli_machine *machine = &setup->machine;
    struct cli_machine_path path = cli_machine_path(machine->folder, CLI_MACHINE_MEMBER_FILE);
    bool is_on_flash = setup->directory.flash[0] != '\0';
    struct bytes old = {0}, text = {0};
    enum err err = cli_files_format_member(&machine->settings, &setup->member, is_on_flash, &text);
    int code = cli_machine_report(machine, err == ERR_OK ? cli_machine_read(path.text, &old) : err);

    *ret_needs_restart = !slice_equal(bytes_text(&old), bytes_text(&text)) || setup->has_new_keys ||
                         !setup->directory.runs_managed;
    if (code == CLI_OK && *ret_needs_restart)
        code = cli_machine_systemctl(machine, "stop", CLI_MACHINE_NODE_UNIT);
    if (code == CLI_OK)
        code =
            cli_machine_report(machine, cli_machine_write(path.text, &text, 0640, machine->group));
    if (code == CLI_OK && is_on_flash && !machine->settings.has_budget)
        explain_budget(setup);
    bytes_fini(&old);
    bytes_fini(&text);
    return code;
}

/* ---- The running node ------------------------------------------------------------------------ */

/* A client learns of the other nodes from the first one that responds. The node may have left the
 * address that its files have. */
static void list_nodes(const struct member_file *member, const json_t *status,
                       struct cli_files_site *site)
{
    const json_t *members = json_object_get(json_object_get(status, "site"), "nodes");
    const char *host = cli_json_string(json_object_get(status, "address"), "host");
    struct invitation_token token = {.site.address_count = 1};

    (void)snprintf(token.site.addresses[0].host, SITE_HOST_MAX, "%s",
                   host[0] != '\0' ? host : member->node.host);
    token.site.addresses[0].port = member->node.native_port;
    for (size_t at = 0; at < json_array_size(members); at++) {
        const json_t *node = json_array_get(members, at);
        struct invitation_address *address = &token.site.addresses[token.site.address_count];

        if (token.site.address_count == INVITATION_ADDRESSES_MAX ||
            cli_json_integer(node, "id") == (int64_t)member->node.id ||
            cli_json_string(node, "host")[0] == '\0')
            continue;
        (void)snprintf(address->host, sizeof address->host, "%s", cli_json_string(node, "host"));
        address->port = (uint16_t)cli_json_integer(node, "native_port");
        token.site.address_count++;
    }
    cli_redeem_format_nodes(&token, site->nodes);
}

static int fetch_ca(const struct cli_machine *machine, struct millrace *m,
                    struct cli_files_site *site)
{
    struct ca_response response;
    struct bytes buffer = {0};
    enum err err = client_ca_call(m, &(struct ca_request){.op = CA_SHOW}, &buffer, &response);

    if (err == ERR_OK)
        (void)snprintf(site->ca, sizeof site->ca, "%.*s", (int)response.pem.size,
                       response.pem.data);
    bytes_fini(&buffer);
    return cli_machine_report(machine, err);
}

static int complete_site(const struct cli_machine *machine, const void *input, void *result)
{
    const struct member_file *member = input;
    struct cli_files_site *site = result;
    json_t *status = NULL;
    struct millrace *m;
    int code = machine->options.host != NULL ? cli_running_move(machine, &member->node) : CLI_OK;

    if (code == CLI_OK)
        code = cli_running_wait_ready(machine, &status);
    if (code == CLI_OK) {
        const json_t *map = json_object_get(status, "site");

        site->id = strtoull(cli_json_string(map, "site_id"), NULL, 16);
        list_nodes(member, status, site);
        json_decref(status);
        code = cli_running_connect(machine, &m);
    }
    if (code != CLI_OK)
        return code;
    code = fetch_ca(machine, m, site);
    if (code == CLI_OK && member->name[0] != '\0' && strcmp(member->name, member->cluster) != 0)
        code = cli_running_store_name(machine, m, member->name);
    millrace_close(m);
    return code;
}

/* ---- The node's own gateway ------------------------------------------------------------------ */

struct own_gateway {
    uint64_t node;
    struct cli_files_gateway file;
};

/* The result says whether the site still accepts the file's token. */
static int check_gateway(const struct cli_machine *machine, const void *input, void *result)
{
    const struct own_gateway *gateway = input;
    struct millrace *m;
    int code = cli_running_connect(machine, &m);

    if (code != CLI_OK)
        return code;
    code =
        cli_invite_check_gateway(machine->command, m, gateway->node, gateway->file.token, result);
    millrace_close(m);
    return code;
}

static int register_gateway(const struct cli_machine *machine, const void *input, void *result)
{
    const struct own_gateway *gateway = input;
    struct millrace *m;
    int code = cli_running_connect(machine, &m);

    (void)result;
    if (code != CLI_OK)
        return code;
    cli_changes_note();
    code = cli_invite_own_gateway(machine->command, m, gateway->node, gateway->file.token);
    millrace_close(m);
    return code;
}

/* A valid token stays, so that none of a running gateway's writes is refused meanwhile. Any other
 * one may have been revoked, so only a token that was just made is ever registered. */
static int choose_token(const struct cli_setup *setup, struct own_gateway *gateway)
{
    const struct cli_machine *machine = &setup->machine;
    struct cli_files_gateway *file = &gateway->file;
    int code =
        cli_machine_report(machine, cli_files_read_gateway(machine, CLI_FILES_GATEWAY, file));
    char origin[sizeof file->origin];
    bool is_own, is_valid = false;

    (void)snprintf(origin, sizeof origin, "node %" PRIu64, gateway->node);
    is_own = file->site == setup->site.id && strcmp(file->origin, origin) == 0;
    if (code == CLI_OK && is_own)
        code = cli_machine_run(machine, check_gateway, gateway, &is_valid, sizeof is_valid);
    if (code != CLI_OK || is_valid)
        return code;
    file->site = setup->site.id;
    memcpy(file->origin, origin, sizeof origin);
    code = cli_machine_report(machine, token_make(file->token));
    if (code == CLI_OK)
        code = cli_machine_run(machine, register_gateway, gateway, NULL, 0);
    if (code == CLI_OK && is_own)
        printf("The token of the client gateway-%" PRIu64 " had ended, so it has a new one. "
               "A dropped client returns without its restrictions; check millrace role list.\n",
               gateway->node);
    return code;
}

static int update_gateway(const struct cli_setup *setup, const struct cli_files_gateway *file)
{
    const struct cli_machine *machine = &setup->machine;
    struct cli_machine_path stale = cli_machine_path(machine->folder, GATEWAY_STALE);
    int fd = open(stale.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    uint32_t changes = cli_changes_count();
    int code = cli_machine_report(
        machine, cli_files_write_gateway(machine, CLI_FILES_GATEWAY, file, &setup->site));

    if (code == CLI_OK)
        code = cli_machine_activate(machine, CLI_MACHINE_GATEWAY_UNIT,
                                    fd < 0 || cli_changes_count() > changes);
    if (fd >= 0)
        (void)close(fd);
    if (code == CLI_OK)
        (void)unlink(stale.text);
    return code;
}

static int set_up_gateway(const struct cli_setup *setup)
{
    struct own_gateway gateway = {.node = setup->member.node.id};
    int code = choose_token(setup, &gateway);

    if (code == CLI_OK)
        code = update_gateway(setup, &gateway.file);
    explicit_bzero(&gateway, sizeof gateway);
    return code;
}

/* ---- The sequence ---------------------------------------------------------------------------- */

static int write_client_files(const struct cli_setup *setup, bool is_last)
{
    const struct cli_machine *machine = &setup->machine;
    enum err err;

    if (machine->is_image)
        return CLI_OK;
    err = setup->site.ca[0] != '\0' ? cli_files_write_ca(machine, &setup->site) : ERR_OK;
    return cli_machine_report(machine,
                              err == ERR_OK ? cli_files_write_client(machine, is_last) : err);
}

static void explain_start(const struct cli_setup *setup)
{
    const struct cli_machine *machine = &setup->machine;
    /* A repeat of init with --set-aside would set the new site aside too. */
    bool is_afresh = machine->options.set_aside && setup->member.invitation.text[0] == '\0';

    printf("Node %" PRIu64 " of %s is configured.", setup->member.node.id,
           setup->member.name[0] != '\0' ? setup->member.name : setup->member.cluster);
    if (machine->is_image)
        puts(setup->directory.is_running ? " Restart the container to finish." : "");
    else
        printf(" %s millraced --config %s, and then run this command again%s to finish.\n",
               setup->directory.is_running ? "Restart" : "Start", machine->config,
               is_afresh ? " without --set-aside" : "");
}

int cli_setup_activate(struct cli_setup *setup)
{
    const struct cli_machine *machine = &setup->machine;
    bool needs_restart = false, is_waiting = false;
    int code = write_client_files(setup, false);

    if (code == CLI_OK)
        code = cli_address_save_peers(machine, setup->peers);
    if (machine->is_image)
        needs_restart = setup->has_new_keys || !setup->directory.runs_managed;
    else if (code == CLI_OK)
        code = write_member(setup, &needs_restart);
    if (code == CLI_OK)
        code = cli_clone_record(machine);
    if (code == CLI_OK && machine->options.no_start && needs_restart) {
        cli_changes_note(); /* The command has not finished. */
        explain_start(setup);
        return CLI_OK;
    }
    if (code == CLI_OK)
        code = cli_machine_activate(machine, CLI_MACHINE_NODE_UNIT, false);
    if (code == CLI_OK && setup->may_have_moved)
        code = cli_address_wait(machine, setup->peers, &is_waiting);
    if (is_waiting)
        return code;
    if (code == CLI_OK)
        code = cli_machine_run(machine, complete_site, &setup->member, &setup->site,
                               sizeof setup->site);
    if (code == CLI_OK)
        code = write_client_files(setup, true);
    if (code == CLI_OK && machine->has_gateway)
        code = set_up_gateway(setup);
    setup->is_serving = code == CLI_OK;
    return code;
}
