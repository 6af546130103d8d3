#include "node/worker/gate_audit.h"

#include <pthread.h>

#include "client/common/protocol/level.h"
#include "storage/base/audit_key.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct gate_audit_grant granted;

void gate_audit_grant(struct gate_audit_grant grant)
{
    (void)pthread_mutex_lock(&lock);
    bytes_fini(&granted.gateways);
    granted = grant;
    (void)pthread_mutex_unlock(&lock);
}

const char *gate_audit_conflict(const struct schema_map *map, uint32_t level)
{
    for (uint32_t i = 0; level < LEVEL_AUDIT && i < map->database_count; i++) {
        const struct schema_database *database = &map->databases[i];

        if (schema_map_is_listed(database) && audit_key_is_storage(slice_from_text(database->name)))
            return database->name;
    }
    return NULL;
}

/* A database of the site's own keeps the alias even after a drop, so that it can be recreated. */
bool gate_audit_is_trail(const struct schema_map *map, uint32_t level, struct slice name)
{
    if (name.size == 0 || name.data[0] != '_' || gate_audit_conflict(map, level) != NULL)
        return false;
    return audit_key_is_storage(name) ||
           (audit_key_is_within(name, AUDIT_KEY_ALIAS) &&
            schema_map_has_database(map, slice_from_text(AUDIT_KEY_STORAGE)) &&
            schema_map_database(map, slice_from_text(AUDIT_KEY_ALIAS)) == NULL &&
            schema_map_database(map, name) == NULL);
}

static bool is_granted(const struct worker *worker, const char *client)
{
    bool has_alias = gate_audit_is_trail(&worker->schema, node_level(worker->node),
                                         slice_from_text(AUDIT_KEY_ALIAS));
    bool found = false;
    struct reader reader;

    (void)pthread_mutex_lock(&lock);
    reader = reader_on(granted.gateways.data, granted.gateways.size);
    while (!found && reader_left(&reader) > 0)
        found = slice_is(reader_slice(&reader, ACCESS_NAME_MAX), client);
    found = found && (granted.by_storage || (granted.by_alias && has_alias));
    (void)pthread_mutex_unlock(&lock);
    return found;
}

bool gate_audit_allows(const struct worker *worker, const struct access_key *key)
{
    const struct access_client *client = access_find(&worker->access, key);

    if (key->kind == ACCESS_TRUSTED ||
        (client != NULL && (access_allows(client, ACCESS_ADMIN, (struct slice){"", 0}) ||
                            is_granted(worker, client->name))))
        return true;
    (void)err_set(ERR_DENIED, "only an admin can read the audit trail, or a gateway while the site "
                              "has a stored uplink for it");
    return false;
}
