/*
 * cli_join.c - `millrace join`: uses an invitation, and configures this machine for its site.
 */
#include "client/cli/site/cli_join.h"

#include "client/cli/common/cli_changes.h"
#include "client/cli/setup/cli_address.h"
#include "client/cli/setup/cli_setup.h"
#include "client/cli/setup/cli_setup_commands.h"
#include "client/cli/setup/cli_uses.h"
#include "client/cli/site/cli_join_uplink.h"

static const char usage[] =
    "millrace join TOKEN [options]      use an invitation from millrace init or cluster invite\n"
    "millrace join - [options]          the same, with the token on standard input\n"
    "millrace join TOKEN --db DB        send DB to the center that ran millrace uplink invite\n"
    "millrace join [options]            on a node: write its files again, and start its services\n"
    "\n"
    "  --host HOST             node: the address at which others reach it (default: the one from\n"
    "                          which it reaches the site); on a member, its new address\n"
    "  --peer HOST[,...]       member: the new address of another node, if all have changed\n"
    "  --set-aside             node: join even if it has rows or another site, and move its files\n"
    "                          into a subfolder\n"
    "  --config FILE           node or gateway: its configuration (default: in /etc/millrace);\n"
    "                          client: the file to write (default: $MILLRACE_CONFIG, or\n"
    "                          ~/.config/millrace/client.conf)\n"
    "  --name NAME             uplink: its name (default: the center's)\n"
    "  --node HOST:PORT[,...]  uplink: the nodes of this site, as for other commands\n"
    "  --proxy URL             uplink: reach the center through http://[USER@]HOST:PORT; with a\n"
    "                          user, it prompts for the password\n"
    "  --no-start              do not use systemd; with another --config, root is not needed\n"
    "  --timeout DURATION      how long to wait while nothing advances (default: 1m)\n"
    "\n"
    "The token says whether this machine becomes a node, a gateway or a client. The first two "
    "need\n"
    "sudo. The command verifies the site before it sends the token's secret, and never deletes\n"
    "rows. If it is interrupted, run it again. A repeat that finds nothing to do restarts "
    "nothing,\n"
    "and ends with the line \"Nothing was changed.\" Without TOKEN, it also confirms that a "
    "node's\n"
    "disk has moved to this machine.\n"
    "\n"
    "After millrace restore --nodes, the machine joins as the node that was restored there, and\n"
    "keeps its shards.\n"
    "\n"
    "Shells and sudo record their arguments. To keep the token out of those records, omit it:\n"
    "unless this machine is a node already, the command prompts for it.\n"
    "\n"
    "Examples\n"
    "  sudo millrace join mrj_cwABBN...\n"
    "  millrace join - --config plant-8.conf <token.txt\n"
    "  sudo millrace join mrj_cwAFBN... --db plant\n"
    "  sudo millrace join --host 10.0.1.7 --peer 10.0.1.5\n"
    "\n" CLI_EXIT_HELP;

enum { MEMBER = 1, NODE = 2, GATEWAY = 4, CLIENT = 8, UPLINK = 16 };

static const struct cli_use rows[] = {
    {"config", MEMBER | NODE | GATEWAY | CLIENT, NULL},
    {"host", MEMBER | NODE, NULL},
    {"peer", MEMBER, NULL},
    {"no-start", MEMBER | NODE | GATEWAY | CLIENT, NULL}, /* A client starts nothing anyway. */
    {"set-aside", NODE, NULL},
    {"timeout", MEMBER | NODE | GATEWAY | CLIENT | UPLINK, NULL},
    {"node", UPLINK, NULL},
    {"db", UPLINK, NULL},
    {"name", UPLINK, NULL},
    {"proxy", UPLINK, NULL},
    {0},
};

static int check_options(const struct cli_uses *uses, enum invitation_kind kind)
{
    static const unsigned paths[INVITATION_KIND_END] = {
        [INVITATION_NODE] = NODE,     [INVITATION_ARBITER] = NODE,  [INVITATION_REPLACEMENT] = NODE,
        [INVITATION_CLIENT] = CLIENT, [INVITATION_UPLINK] = UPLINK, [INVITATION_GATEWAY] = GATEWAY};
    char what[64];

    (void)snprintf(what, sizeof what, "an invitation of the kind %s", invitation_kind_name(kind));
    return cli_uses_check(uses, paths[kind], what, NULL);
}

static int join_by_kind(const struct invitation_token *token,
                        const struct cli_machine_options *options,
                        const struct cli_join_uplink_options *uplink)
{
    if (invitation_is_for_node(token->kind))
        return cli_join_node(token, options, NULL);
    switch (token->kind) {
    case INVITATION_GATEWAY:
        return cli_join_gateway(token, options);
    case INVITATION_CLIENT:
        return cli_join_client(token, options->config, options->timeout_ms);
    case INVITATION_UPLINK:
        return cli_join_uplink(token, uplink, options->timeout_ms);
    default:
        return cli_error("join", CLI_FAILED, "this release cannot use an invitation of the kind %s",
                         invitation_kind_name(token->kind));
    }
}

int cli_join(int argc, char **argv)
{
    struct cli_machine_options machine = {.timeout_ms = CLI_MACHINE_TIMEOUT_MS};
    struct cli_join_uplink_options uplink = {0};
    const char *peers = NULL;
    const struct cli_option options[] = {
        CLI_MACHINE_OPTIONS(&machine),  CLI_CONNECT_OPTIONS(&uplink.connect),
        {"name", .text = &uplink.name}, {"proxy", .text = &uplink.proxy},
        {"peer", .text = &peers},       {0},
    };
    const struct cli_uses uses = {"join", options, rows};
    struct invitation_token token;
    int code = cli_option_parse("join", usage, options, &argc, &argv);

    if (code == CLI_OK)
        code = cli_changes_begin("join");
    if (code != CLI_OK)
        return code;
    if (argc > 1)
        return cli_usage("join", "too many arguments; put a token with line breaks in quotes");
    if (argc == 0 && !machine.set_aside && cli_option_given("db name node proxy ") == NULL &&
        cli_join_node_is_member(&machine)) {
        code = cli_uses_check(&uses, MEMBER, "a node without a token", NULL);
        if (code == CLI_OK)
            code = cli_address_check_peers(peers);
        return code == CLI_OK ? cli_changes_end(cli_join_node(NULL, &machine, peers)) : code;
    }
    if (cli_redeem_read_token(argc > 0 ? argv[0] : NULL, &token) != ERR_OK)
        return cli_error("join", CLI_FAILED, "%s", err_detail());
    code = check_options(&uses, token.kind);
    if (code == CLI_OK)
        code = cli_changes_end(join_by_kind(&token, &machine, &uplink));
    explicit_bzero(&token, sizeof token);
    return code;
}
