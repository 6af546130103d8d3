/*
 * cli_config_rules.h - warns of rules that can have no data, because they name an unknown metric.
 *
 * The node knows the names, and what an expression needs of them. So each expression is sent as a
 * query for a time in 1970, which has nothing to read, and the node's warnings are printed. They go
 * to standard error and do not change the exit code, since a sensor may be connected later.
 *
 * Limits   The queries take a few seconds in all. A note says so if rules remain unchecked.
 * Thread   The main thread.
 */
#ifndef CLIENT_CLI_SITE_CLI_CONFIG_RULES_H
#define CLIENT_CLI_SITE_CLI_CONFIG_RULES_H

#include "client/cli/site/cli_config.h"

/** Check the text of a rule file that the site has accepted. */
void cli_config_rules_check(const struct cli_config *config, struct slice text);

#endif
