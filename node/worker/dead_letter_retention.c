#include "node/worker/dead_letter_retention.h"

#include "storage/base/clk.h"
#include "storage/base/dead_letter_key.h"

#define OUTDATED_NS (UINT64_C(7) * 86400 * NS_PER_S)

const struct schema_database *dead_letter_retention_rows(const struct schema_map *map,
                                                         struct slice name)
{
    const struct schema_database *rows;
    struct policy_storage storage;

    if (policy_resolve(schema_map_policies(map), policy_owner(name), &storage) != ERR_OK)
        return NULL;
    rows = schema_map_database(map, policy_storage_name(&storage));
    return rows != NULL && !rows->dropped ? rows : NULL;
}

bool dead_letter_retention_is_outdated(const struct schema_map *map, const struct options *options,
                                       struct slice name, uint64_t retention_ns)
{
    const struct schema_database *rows;

    if (retention_ns != OUTDATED_NS || options->databases.rejected_retention_ms != 0 ||
        !dead_letter_key_is_policy(name))
        return false;
    rows = dead_letter_retention_rows(map, name);
    return rows == NULL || rows->retention_ns == 0 || rows->retention_ns > OUTDATED_NS;
}
