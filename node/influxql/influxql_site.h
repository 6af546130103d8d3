/*
 * influxql_site.h - what statements see of a site: its databases, and who asks.
 *
 * The retention policy r of database d is the database d/r, and `autogen` is d itself. Only what
 * was made as a policy belongs to d: it is hidden behind d, and is dropped with it (ADR 42).
 *
 * Owner    All is borrowed for one call.
 * Thread   Any.
 */
#ifndef NODE_INFLUXQL_INFLUXQL_SITE_H
#define NODE_INFLUXQL_INFLUXQL_SITE_H

#include "client/wire/access.h"
#include "client/wire/message.h"
#include "client/wire/policy.h"
#include "node/query/job_schema.h"

#define INFLUXQL_AUTOGEN "autogen"

struct influxql_site {
    const struct job_database *databases; /* In the order in which they were first made. */
    uint32_t count;
    uint32_t replicas;
    const struct access_client *client; /* Who asks; NULL: one who may do everything. */
};

/** Find a database by its whole name. NULL: there is none. */
const struct job_database *influxql_site_find(const struct influxql_site *site, struct slice name);
/** The r of a database d/r, however it was made. Empty: its name is not of that form. */
struct slice influxql_site_policy(const struct job_database *database, struct slice d);
/** Whether the asker is an admin of the database, or has one of these roles for it. */
bool influxql_site_allows(const struct influxql_site *site, unsigned roles, struct slice name);

#endif
