/*
 * cli_join.c - `millrace join`: uses an invitation, and configures this machine for its site.
 */
#include "client/cli/site/cli_join.h"

#include "client/cli/common/cli.h"
#include "client/cli/site/cli_site_commands.h"

static const char usage[] =
    "millrace join TOKEN [options]      use an invitation from millrace cluster invite\n"
    "millrace join - [options]          the same, with the token on standard input\n"
    "\n"
    "  --config FILE           the client file to write (default: $MILLRACE_CONFIG, or\n"
    "                          ~/.config/millrace/client.conf)\n"
    "  --timeout DURATION      how long to retry while the site is busy (default: 30s)\n"
    "\n"
    "The command verifies the site before it sends the token's secret. It then saves the site's\n"
    "addresses, its CA and a new token of this client's own. If it is interrupted, run it again.\n"
    "\n"
    "Shells and sudo record their arguments. Without TOKEN, the command prompts for it.\n"
    "\n"
    "Examples\n"
    "  millrace join mrj_cwABBN...\n"
    "  millrace join - --config plant-8.conf <token.txt\n"
    "\n" CLI_EXIT_HELP;

int cli_join(int argc, char **argv)
{
    const char *config = NULL;
    uint32_t timeout_ms = CLI_REDEEM_TIMEOUT_MS;
    const struct cli_option options[] = {
        {"config", .text = &config},
        {"timeout", .seconds_ms = &timeout_ms},
        {0},
    };
    struct invitation_token token;
    int code = cli_option_parse("join", usage, options, &argc, &argv);

    if (code != CLI_OK)
        return code;
    if (argc > 1)
        return cli_usage("join", "too many arguments; put a token with line breaks in quotes");
    if (cli_redeem_read_token(argc > 0 ? argv[0] : NULL, &token) != ERR_OK)
        return cli_error("join", CLI_FAILED, "%s", err_detail());
    if (token.kind == INVITATION_CLIENT)
        code = cli_join_client(&token, config, timeout_ms);
    else
        code = cli_error("join", CLI_FAILED, "this invitation is of the kind %s, not client",
                         invitation_kind_name(token.kind));
    explicit_bzero(&token, sizeof token);
    return code;
}
