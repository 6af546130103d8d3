/*
 * influxql_site.h - what statements see of a site: its databases, and the client's permissions.
 *
 * Each record is the storage of one retention policy (client/common/protocol/policy.h). A record
 * named d/r belongs to database d only if it was created as a policy. It is then not listed as a
 * database, and is dropped together with d.
 *
 * Owner    Everything is borrowed for one call.
 * Thread   Any.
 */
#ifndef NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_SITE_H
#define NODE_QUERY_INFLUXQL_PLAN_INFLUXQL_SITE_H

#include "client/common/protocol/access.h"
#include "client/common/protocol/message.h"
#include "client/common/protocol/policy.h"
#include "node/query/core/job_schema.h"

struct influxql_site {
    const struct job_database *databases; /* In order of first creation. */
    uint32_t count;
    uint32_t replicas;
    const struct access_client *client;  /* NULL if the client has all permissions. */
    struct slice rollups;                /* As in struct job_schema. */
    const struct watermarks *watermarks; /* Likewise. */
};

/** Find a database by its storage name. Returns NULL if there is none. */
const struct job_database *influxql_site_find(const struct influxql_site *site, struct slice name);
/** Wrap the records in a list for resolving policy names. The list borrows from the site. */
struct policy_list influxql_site_policies(const struct influxql_site *site);
/** Find policy r of database d. Returns NULL if there is none. */
const struct job_database *influxql_site_named(const struct influxql_site *site, struct slice d,
                                               struct slice r);
/** Find the policy that a query reads: r, or the default if policy_means_default(). *ret_is_alias
 * is set if r is a name that only stands for the default. ERR_NOT_FOUND. */
MUST_CHECK enum err influxql_site_read(const struct influxql_site *site, struct slice d,
                                       struct slice r, const struct job_database **ret_database,
                                       bool *ret_is_alias);
/** Whether a record is among all the policies that the name d stands for. */
bool influxql_site_holds(const struct influxql_site *site, struct slice d,
                         const struct job_database *database);
/** The r of a database named d/r, however it was created. It is empty if the name has another
 * form. */
struct slice influxql_site_policy(const struct job_database *database, struct slice d);
/** Whether the client is an admin of the database, or has one of these roles for it. */
bool influxql_site_allows(const struct influxql_site *site, unsigned roles, struct slice name);

#endif
