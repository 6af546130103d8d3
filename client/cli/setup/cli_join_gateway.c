/*
 * cli_join_gateway.c - joins a site as a machine that runs a gateway, but no node.
 *
 * The gateway's new token is saved in gateway-site.joining before the site learns of it, so that a
 * repeat can send the same one.
 */
#include <unistd.h>

#include "client/cli/common/cli_changes.h"
#include "client/cli/setup/cli_setup.h"

#define PENDING "gateway-site.joining"

struct joiner {
    const struct invitation_token *token;
    struct cli_files_gateway file;
    bool made_token; /* No earlier run can have sent it. */
};

struct admission {
    bool is_refused; /* The request has spent nothing. */
    char client[ACCESS_NAME_MAX + 1];
    struct cli_files_site site;
};

static enum err prepare_token(const struct cli_machine *machine, struct joiner *joiner)
{
    struct cli_files_gateway *file = &joiner->file;
    uint64_t site = joiner->token->site.id;
    enum err err = cli_files_read_gateway(machine, CLI_FILES_GATEWAY, file);
    char origin[sizeof file->origin];

    (void)snprintf(origin, sizeof origin, "invitation %s", cli_redeem_id(joiner->token).text);
    if (err == ERR_OK && file->site != 0 && file->site != site)
        return err_set(ERR_INVALID,
                       "the gateway belongs to another site; to leave that, remove "
                       "%s/" CLI_FILES_GATEWAY,
                       machine->folder);
    if (err == ERR_OK && strcmp(file->origin, origin) != 0)
        err = cli_files_read_gateway(machine, PENDING, file);
    if (err != ERR_OK || (file->site == site && strcmp(file->origin, origin) == 0))
        return err;
    file->site = site;
    memcpy(file->origin, origin, sizeof origin);
    joiner->made_token = true;
    err = token_make(file->token);
    return err == ERR_OK ? cli_files_write_gateway(machine, PENDING, file, NULL) : err;
}

static int redeem(const struct cli_machine *machine, const void *input, void *result)
{
    static struct cli_redeemed redeemed; /* It is large. */
    const struct joiner *joiner = input;
    struct admission *admission = result;
    struct join_request request = {0};
    enum err err;

    memcpy(request.token, joiner->file.token, sizeof joiner->file.token);
    err = cli_redeem(joiner->token, &request, machine->options.timeout_ms, &redeemed);
    admission->is_refused = err != ERR_OK && err != ERR_TIMEOUT;
    if (err != ERR_OK)
        return cli_error("join", err == ERR_IO || err == ERR_TIMEOUT ? CLI_UNREACHABLE : CLI_FAILED,
                         "%s", err_detail());
    memcpy(admission->client, redeemed.response.client, sizeof admission->client);
    memcpy(admission->site.ca, redeemed.response.ca, sizeof admission->site.ca);
    cli_redeem_format_nodes(joiner->token, admission->site.nodes);
    return CLI_OK;
}

static int join(const struct cli_machine *machine, struct joiner *joiner)
{
    static struct admission admission; /* It is large. */
    struct cli_machine_path pending = cli_machine_path(machine->folder, PENDING);
    int code = cli_machine_report(machine, prepare_token(machine, joiner));

    if (code == CLI_OK)
        code = cli_machine_run(machine, redeem, joiner, &admission, sizeof admission);
    if (code == CLI_OK)
        code = cli_machine_report(machine, cli_files_write_gateway(machine, CLI_FILES_GATEWAY,
                                                                   &joiner->file, &admission.site));
    /* While that file exists, the gateway may not have read the others. */
    if (code == CLI_OK && access(pending.text, F_OK) == 0)
        cli_changes_note();
    if (code == CLI_OK)
        code = cli_machine_activate(machine, CLI_MACHINE_GATEWAY_UNIT, cli_changes_count() > 0);
    if (code == CLI_OK || (admission.is_refused && joiner->made_token))
        (void)unlink(pending.text);
    if (code == CLI_OK)
        printf(
            "This machine has joined as the gateway %.*s. List its devices in %s/gateway.yaml.\n",
            (int)ACCESS_NAME_MAX, admission.client,
            machine->is_image ? "/etc/millrace" : machine->folder);
    return code;
}

int cli_join_gateway(const struct invitation_token *token,
                     const struct cli_machine_options *options)
{
    static struct cli_machine machine; /* It is large. */
    struct joiner joiner = {.token = token};
    int code = cli_machine_open(&machine, "join", options, false);

    if (code != CLI_OK)
        return code;
    if (machine.has_member_file)
        return CLI_MACHINE_FAIL(&machine, "this machine is a node, whose gateway needs no "
                                          "invitation; run millrace join without a token");
    if (machine.is_packaged && !machine.has_gateway)
        return CLI_MACHINE_FAIL(&machine, "this invitation is for a gateway; first install the "
                                          "package millrace-gateway");
    code = join(&machine, &joiner);
    explicit_bzero(&joiner, sizeof joiner);
    return code;
}
