#include "node/influxql/influxql_site.h"

const struct job_database *influxql_site_find(const struct influxql_site *site, struct slice name)
{
    for (uint32_t i = 0; i < site->count; i++) {
        if (slice_equal(site->databases[i].info.name, name))
            return &site->databases[i];
    }
    return NULL;
}

struct slice influxql_site_policy(const struct job_database *database, struct slice d)
{
    struct slice name = database->info.name;

    if (d.size == 0 || !slice_equal(policy_owner(name), d))
        return (struct slice){"", 0};
    return (struct slice){name.data + d.size + 1, name.size - d.size - 1};
}

bool influxql_site_allows(const struct influxql_site *site, unsigned roles, struct slice name)
{
    return site->client == NULL || access_allows(site->client, roles | ACCESS_ADMIN, name);
}
