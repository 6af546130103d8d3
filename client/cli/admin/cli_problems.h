/*
 * cli_problems.h - the site's list of problems (client/common/monitoring/problem.h), for the
 * commands that show it.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_PROBLEMS_H
#define CLIENT_CLI_ADMIN_CLI_PROBLEMS_H

#include "client/common/monitoring/problem.h"

/** Make one list from the statuses of all nodes, as millrace_status() returns them. The caller owns
 * it. NULL: no memory. */
json_t *cli_problems_of(const json_t *site);

/** Print the list, or nothing if it is empty. Returns false if memory was short. */
MUST_CHECK bool cli_problems_print(const json_t *list);

/** Whether the statuses in `nodes` show that an unreachable node runs, but has a bad link. */
bool cli_problems_is_cut_off(const json_t *nodes, int64_t server);

#endif
