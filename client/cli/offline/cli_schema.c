#include "client/cli/offline/cli_schema.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/drop_number.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/policy_order.h"
#include "storage/block/entry.h"
#include "storage/catalog/database_map.h"
#include "storage/text/quote.h"

enum { NAMES_SHOWN_MAX = 160 }; /* Bytes of the names that an error lists. */

/* ---- The log ------------------------------------------------------------------------------- */

static enum err change_default(struct schema_map *map, const struct message_database *message)
{
    const struct schema_database *known = schema_map_database(map, policy_owner(message->name));
    struct schema_database owner;

    if (!schema_map_is_listed(known))
        return ERR_OK;
    owner = *known;
    if (!policy_order_change_default(message, &owner.policies))
        return ERR_OK;
    return schema_map_set_database(map, policy_owner(message->name), &owner);
}

static enum err apply_database(struct meta_state *state, struct slice body)
{
    struct schema_map *map = &state->map;
    const struct schema_database *known;
    struct message_database message;
    struct schema_database database;
    enum err err = message_get_database(body.data, body.size, &message);

    if (err != ERR_OK)
        return err;
    known = schema_map_database(map, message.name);
    /* The site has ignored a command that had become impossible when it was committed. */
    if (policy_order_check(schema_map_policies(map), state->level, known != NULL, &message) !=
        ERR_OK)
        return ERR_OK;
    database = known != NULL ? *known : (struct schema_database){0};
    policy_order_change_first(&message, state->level, &database.policies);
    if (message.op == DATABASE_CREATE || message.sets_bytes)
        database.is_policy = policy_take_mark(message.name, &message.retention_bytes);
    database.dropped = message.op == DATABASE_DROP;
    if (database.dropped)
        database.drop = drop_number_decide(&message, state->level, state->applied, map->drop_max);
    err = schema_map_set_database(map, message.name, &database);
    return err == ERR_OK && database.is_policy ? change_default(map, &message) : err;
}

/* The first field of a database creates it. */
static enum err apply_fields(struct schema_map *map, struct slice body)
{
    struct message_declare *message = malloc(sizeof *message);
    enum err err = message != NULL ? message_get_declare(body.data, body.size, message)
                                   : err_set(ERR_NO_MEMORY, "no memory for a table's fields");

    if (err == ERR_OK)
        err = schema_map_add_database(map, database_map_name(message->table_key));
    free(message);
    return err;
}

static enum err apply_level(struct meta_state *state, struct slice body)
{
    struct reader reader = reader_on(body.data, body.size);
    uint32_t level = reader_u32(&reader);

    if (level > LEVEL)
        return err_set(ERR_VERSION,
                       "the backup is of feature level %" PRIu32 "; read it with a later release",
                       level);
    state->level = level > state->level ? level : state->level;
    return ERR_OK;
}

enum err cli_schema_apply(struct meta_state *state, const struct buf *command)
{
    struct entry_header header;
    struct slice body;
    enum err err;

    state->applied++;
    if (command == NULL)
        return ERR_OK;
    err = entry_check(command->bytes, command->size, &header);
    if (err != ERR_OK)
        return err;
    body =
        (struct slice){(const char *)command->bytes + sizeof header, command->size - sizeof header};
    if (header.kind == ENTRY_LEVEL)
        return apply_level(state, body);
    if (header.kind == ENTRY_DATABASE)
        err = apply_database(state, body);
    else if (header.kind == ENTRY_SCHEMA)
        err = apply_fields(&state->map, body);
    return err == ERR_LIMIT ? ERR_OK : err; /* The site has refused that database too. */
}

/* ---- Lookups ------------------------------------------------------------------------------- */

static enum err refuse_name(const struct schema_map *map, struct slice name)
{
    char names[NAMES_SHOWN_MAX] = "";
    size_t used = 0;

    for (uint32_t i = 0; i < map->database_count && used < sizeof names; i++) {
        if (!map->databases[i].dropped)
            used +=
                (size_t)snprintf(names + used, sizeof names - used, "%s%s", used > 0 ? ", " : "",
                                 quote(slice_from_text(map->databases[i].name)).text);
    }
    return err_set(ERR_NOT_FOUND, "it has no database \"%s\"; choose one with --db: %s%s",
                   quote(name).text, used > 0 ? names : "there are none",
                   used >= sizeof names ? "..." : "");
}

enum err cli_schema_resolve(const struct schema_map *map, struct slice name,
                            struct policy_storage *ret_storage, uint64_t *ret_drop)
{
    const struct schema_database *database;
    enum err err = policy_resolve(schema_map_policies(map), name, ret_storage);

    if (err != ERR_OK)
        return err;
    database = schema_map_database(map, policy_storage_name(ret_storage));
    if (database == NULL || database->dropped)
        return refuse_name(map, name);
    *ret_drop = database->drop;
    return ERR_OK;
}
