/*
 * config_dashboard.h - validates the document of a dashboard, which docs/reference/http-api.md
 * specifies.
 *
 * INVARIANTS  A valid dashboard has only known members, so a typo is an error and not a setting
 *             without effect. Each InfluxQL query parses with the dashboard's variables, and is one
 *             statement that changes nothing. PromQL cannot change anything, and is not parsed.
 * LIMITS      The size of a body bounds the time and memory of a check. All dashboards together
 *             get half of the documents' space, so that they cannot crowd out settings and rules.
 * Thread      Any.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_DASHBOARD_H
#define NODE_SITE_CONFIG_CONFIG_DASHBOARD_H

#include "client/common/protocol/dashboard.h"

/** Check a body. The detail names the document and the member. ERR_INVALID, ERR_TOO_LARGE,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err config_dashboard_check(const char *name, struct slice body);

typedef enum err (*config_dashboard_visit)(void *ctx, struct slice database, struct slice policy);
/** Check a body likewise, and visit each database that a variable, a panel or a query names, some
 * perhaps repeatedly. The policy is empty for the default one. An error of `visit` ends that. */
MUST_CHECK enum err config_dashboard_each_database(const char *name, struct slice body,
                                                   config_dashboard_visit visit, void *ctx);

/** Check that a body of this size fits beside the other dashboards. ERR_LIMIT. */
MUST_CHECK enum err config_dashboard_check_space(const struct documents *stored, const char *name,
                                                 size_t size);

#endif
