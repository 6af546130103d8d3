#include "node/query/influxql/plan/influxql_site.h"

const struct job_database *influxql_site_find(const struct influxql_site *site, struct slice name)
{
    for (uint32_t i = 0; i < site->count; i++) {
        if (slice_equal(site->databases[i].info.name, name))
            return &site->databases[i];
    }
    return NULL;
}

struct policy_list influxql_site_policies(const struct influxql_site *site)
{
    return job_schema_policies(site->databases, site->count);
}

const struct job_database *influxql_site_named(const struct influxql_site *site, struct slice d,
                                               struct slice r)
{
    struct policy_storage storage;

    if (!policy_find(influxql_site_policies(site), d, r, &storage))
        return NULL;
    return influxql_site_find(site, policy_storage_name(&storage));
}

enum err influxql_site_read(const struct influxql_site *site, struct slice d, struct slice r,
                            const struct job_database **ret_database, bool *ret_is_alias)
{
    struct policy_list list = influxql_site_policies(site);
    const struct job_database *database = influxql_site_named(site, d, r);
    struct policy_storage storage;
    enum err err;

    /* A separate database that happens to be named d/r has its own permissions. */
    if (database != NULL && database->info.name.size > d.size && !database->is_policy &&
        !influxql_site_allows(site, ACCESS_READER, database->info.name))
        database = NULL;
    if (database != NULL) {
        *ret_database = database;
        *ret_is_alias = false;
        return ERR_OK;
    }
    err = policy_resolve(list, d, &storage);
    if (err == ERR_OK &&
        (database = influxql_site_find(site, policy_storage_name(&storage))) == NULL)
        return err_set(ERR_NOT_FOUND, "database not found: %.*s", (int)d.size, d.data);
    if (r.size > 0 && (err != ERR_OK || !policy_means_default(list, d, r)))
        return err_set(ERR_NOT_FOUND, "retention policy not found: %.*s", (int)r.size, r.data);
    if (err != ERR_OK)
        return err;
    *ret_database = database;
    *ret_is_alias = r.size > 0;
    return ERR_OK;
}

bool influxql_site_holds(const struct influxql_site *site, struct slice d,
                         const struct job_database *database)
{
    struct slice name = database->info.name;

    if (database->info.policies.first_dropped)
        return false;
    if (slice_equal(name, d) || (database->is_policy && slice_equal(policy_owner(name), d)))
        return true;
    return slice_equal(policy_owner(d), name) && influxql_site_find(site, d) == NULL &&
           slice_equal(policy_suffix(d), policy_first(&database->info.policies));
}

struct slice influxql_site_policy(const struct job_database *database, struct slice d)
{
    struct slice name = database->info.name;

    return slice_equal(policy_owner(name), d) ? policy_suffix(name) : (struct slice){"", 0};
}

bool influxql_site_allows(const struct influxql_site *site, unsigned roles, struct slice name)
{
    return site->client == NULL || access_allows(site->client, roles | ACCESS_ADMIN, name);
}
