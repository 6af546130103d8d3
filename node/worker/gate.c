#include "node/worker/gate.h"

#include "client/common/protocol/level.h"
#include "client/common/protocol/policy.h"
#include "storage/base/dead_letter_key.h"
#include "storage/base/metric.h"

static bool is_policy(const struct worker *worker, struct slice name)
{
    const struct schema_database *database = schema_map_database(&worker->schema, name);
    struct policy_storage storage;

    if (schema_map_is_listed(database))
        return database->is_policy;
    /* The name of a first policy has no record of its own. */
    return policy_find(schema_map_policies(&worker->schema), policy_owner(name),
                       policy_suffix(name), &storage);
}

/* Writers create this policy with their first dead letter, so it counts before it exists. */
static bool is_for_dead_letters(const struct worker *worker, struct slice name)
{
    const struct schema_database *database;

    if (!dead_letter_key_is_policy(name))
        return false;
    database = schema_map_database(&worker->schema, name);
    if (schema_map_is_listed(database))
        return database->is_policy;
    return node_level(worker->node) >= LEVEL_DEAD_LETTERS &&
           !dead_letter_key_is_policy(policy_owner(name));
}

static bool allows(const struct worker *worker, const struct access_key *key, unsigned roles,
                   struct slice database)
{
    return access_judge(&worker->access, key, roles, database) == ERR_OK ||
           (policy_owner(database).size > 0 && is_policy(worker, database) &&
            access_judge(&worker->access, key, roles, policy_owner(database)) == ERR_OK);
}

bool gate_allows(const struct worker *worker, const struct access_key *key, unsigned roles,
                 struct slice database)
{
    return allows(worker, key, roles, database) ||
           (is_for_dead_letters(worker, database) &&
            allows(worker, key, roles, policy_owner(database)));
}

enum err gate_check(const struct worker *worker, const struct access_key *key, unsigned roles,
                    struct slice database)
{
    if (key->kind != ACCESS_TRUSTED && worker->settings != NULL &&
        worker->settings->unavailable != NULL)
        return err_set(ERR_UNAVAILABLE, "%s", worker->settings->unavailable);
    if (gate_allows(worker, key, roles, database))
        return ERR_OK;
    if (!worker->access_current && key->kind != ACCESS_NOBODY)
        return err_set(ERR_UNAVAILABLE, "this node has not yet loaded the list of clients");
    metric_add(METRIC_ACCESS_DENIED, 1);
    return ERR_DENIED;
}

enum err gate_seat(const struct worker *worker, const struct access_key *key,
                   struct allowance **seat)
{
    const struct access_client *client = access_find(&worker->access, key);
    struct allowance *wanted = client == NULL ? NULL : &worker->node->allowances[client->slot];
    enum err err;

    if (wanted == *seat)
        return ERR_OK;
    allowance_leave(*seat);
    err = wanted == NULL ? ERR_OK : allowance_enter(wanted);
    *seat = err == ERR_OK ? wanted : NULL;
    return err;
}
