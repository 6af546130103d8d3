#include "client/cli/offline/cli_schema.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/offline/cli_part.h"
#include "client/common/protocol/drop_number.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/policy_order.h"
#include "storage/base/integers.h"
#include "storage/block/entry.h"
#include "storage/catalog/database_map.h"
#include "storage/disk/meta_format.h"
#include "storage/disk/twin.h"
#include "storage/text/quote.h"

enum { NAMES_SHOWN_MAX = 160 }; /* Bytes of the names that an error lists. */

struct database {
    struct slice name;
    struct policy_state policies;
    uint64_t drop;
    bool is_dropped, is_policy;
};

static struct database *databases_of(const struct cli_schema *schema, size_t *ret_count)
{
    *ret_count = schema->databases.size / sizeof(struct database);
    return (void *)schema->databases.data;
}

static struct database *find(const struct cli_schema *schema, struct slice name)
{
    size_t count;
    struct database *all = databases_of(schema, &count);

    while (count-- > 0) {
        if (slice_equal(all[count].name, name))
            return &all[count];
    }
    return NULL;
}

static bool is_listed(const struct database *database)
{
    return database != NULL && (!database->is_dropped || database->policies.first_dropped);
}

static bool find_policies(const struct policy_list *list, struct slice name,
                          struct policy_state *ret_state)
{
    const struct database *database = find(list->records, name);

    if (!is_listed(database))
        return false;
    *ret_state = database->policies;
    return true;
}

static struct policy_list list_of(const struct cli_schema *schema)
{
    return (struct policy_list){.find = find_policies, .records = schema};
}

static enum err check_memory(const struct cli_schema *schema)
{
    return schema->entries.failed || schema->databases.failed
               ? err_set(ERR_NO_MEMORY, "no memory for the backup's databases")
               : ERR_OK;
}

void cli_schema_fini(struct cli_schema *schema)
{
    for (size_t at = 0; at < schema->entries.size; at += sizeof(void *)) {
        void *entry;

        memcpy(&entry, schema->entries.data + at, sizeof entry);
        buf_unref(entry);
    }
    bytes_fini(&schema->entries);
    bytes_fini(&schema->databases);
    free(schema->saved);
    *schema = (struct cli_schema){0};
}

/* ---- meta.mrc ------------------------------------------------------------------------------ */

static void get_database(struct cli_schema *schema, struct reader *reader, uint32_t version)
{
    struct database database = {.name = reader_slice(reader, NAME_SIZE_MAX)};
    uint64_t retention_bytes;

    (void)reader_u64(reader); /* The retention. */
    retention_bytes = reader_u64(reader);
    (void)reader_u64(reader); /* The limit on series. */
    database.drop = reader_u64(reader);
    schema->drop_max = max_u64(schema->drop_max, database.drop);
    database.is_dropped = reader_bool(reader);
    if (version >= META_VERSION_5)
        policy_get(reader, &database.policies);
    database.is_policy = !reader->bad && policy_take_mark(database.name, &retention_bytes);
    bytes_put(&schema->databases, &database, sizeof database);
}

enum err cli_schema_decode(struct cli_schema *schema, uint8_t *bytes, size_t size)
{
    struct reader reader = reader_on(bytes, size);
    uint32_t version;
    int skipped;

    schema->saved = bytes;
    (void)reader_u64(&reader); /* The magic number and the checksum. */
    version = reader_u32(&reader);
    schema->applied = reader_u64(&reader);
    schema->level = version > META_VERSION_1 ? reader_u32(&reader) : LEVEL_FIRST;
    /* Skip the site map, the documents, the continuous queries and the registry. */
    skipped = (version >= META_VERSION_6) + (version >= META_VERSION_8) +
              (version >= META_VERSION_ROLLUPS) + (version >= META_VERSION_7);
    for (int i = 0; i < skipped; i++)
        (void)reader_slice(&reader, META_FILE_MAX);
    for (uint32_t left = reader_u32(&reader); left > 0 && !reader.bad; left--)
        get_database(schema, &reader, version);
    return reader.bad ? err_set(ERR_CORRUPT, "the databases in " META_FILE " are corrupt")
                      : check_memory(schema);
}

enum err cli_schema_load(struct cli_schema *schema, const struct disk *disk, const char *dir)
{
    uint8_t *bytes;
    size_t size;
    enum err err =
        twin_load(disk, dir, META_FILE, META_FILE_MAX, cli_part_check_meta, &bytes, &size);

    schema->level = LEVEL_FIRST;
    if (err != ERR_OK)
        return err == ERR_NOT_FOUND ? ERR_OK : err; /* The log has everything. */
    return cli_schema_decode(schema, bytes, size);
}

/* ---- The log ------------------------------------------------------------------------------- */

/* NULL: no memory. */
static struct database *find_or_add(struct cli_schema *schema, struct slice name)
{
    if (find(schema, name) == NULL)
        bytes_put(&schema->databases, &(struct database){.name = name}, sizeof(struct database));
    return find(schema, name);
}

static enum err apply_database(struct cli_schema *schema, struct slice body)
{
    struct message_database message;
    struct database *database, *owner;
    enum err err = message_get_database(body.data, body.size, &message);

    if (err != ERR_OK)
        return err;
    /* The site has ignored a command that had become impossible when it was committed. */
    if (policy_order_check(list_of(schema), schema->level, false, &message) != ERR_OK)
        return ERR_OK;
    database = find_or_add(schema, message.name);
    if (database == NULL)
        return check_memory(schema);
    policy_order_change_first(&message, schema->level, &database->policies);
    if (message.op == DATABASE_CREATE || message.sets_bytes)
        database->is_policy = policy_take_mark(message.name, &message.retention_bytes);
    database->is_dropped = message.op == DATABASE_DROP;
    if (database->is_dropped) {
        database->drop =
            drop_number_decide(&message, schema->level, schema->applied, schema->drop_max);
        schema->drop_max = database->drop;
    }
    owner = find(schema, policy_owner(message.name));
    if (database->is_policy && is_listed(owner))
        (void)policy_order_change_default(&message, &owner->policies);
    return ERR_OK;
}

/* The first field of a database creates it. */
static enum err apply_fields(struct cli_schema *schema, struct slice body)
{
    struct message_declare *message = malloc(sizeof *message);
    enum err err = message != NULL ? message_get_declare(body.data, body.size, message)
                                   : err_set(ERR_NO_MEMORY, "no memory for a table's fields");

    if (err == ERR_OK)
        (void)find_or_add(schema, database_map_name(message->table_key));
    free(message);
    return err;
}

static enum err apply_level(struct cli_schema *schema, struct slice body)
{
    struct reader reader = reader_on(body.data, body.size);
    uint32_t level = reader_u32(&reader);

    if (level > LEVEL)
        return err_set(ERR_VERSION,
                       "the backup is of feature level %" PRIu32 "; read it with a later release",
                       level);
    schema->level = level > schema->level ? level : schema->level;
    return ERR_OK;
}

enum err cli_schema_apply(struct cli_schema *schema, struct buf *command)
{
    struct entry_header header;
    struct slice body;
    void *kept = command;
    enum err err;

    schema->applied++;
    if (command == NULL)
        return ERR_OK;
    err = entry_check(command->bytes, command->size, &header);
    if (err != ERR_OK)
        return err;
    body =
        (struct slice){(const char *)command->bytes + sizeof header, command->size - sizeof header};
    if (header.kind == ENTRY_LEVEL)
        return apply_level(schema, body);
    if (header.kind != ENTRY_DATABASE && header.kind != ENTRY_SCHEMA)
        return ERR_OK;
    bytes_put(&schema->entries, &kept, sizeof kept);
    if (schema->entries.failed)
        return check_memory(schema);
    (void)buf_ref(command);
    err = header.kind == ENTRY_DATABASE ? apply_database(schema, body) : apply_fields(schema, body);
    return err == ERR_OK ? check_memory(schema) : err;
}

/* ---- Lookups ------------------------------------------------------------------------------- */

static enum err refuse_name(const struct cli_schema *schema, struct slice name)
{
    char names[NAMES_SHOWN_MAX] = "";
    size_t count, used = 0;
    const struct database *all = databases_of(schema, &count);

    for (size_t i = 0; i < count && used < sizeof names; i++) {
        if (!all[i].is_dropped)
            used += (size_t)snprintf(names + used, sizeof names - used, "%s%s",
                                     used > 0 ? ", " : "", quote(all[i].name).text);
    }
    return err_set(ERR_NOT_FOUND, "it has no database \"%s\"; choose one with --db: %s%s",
                   quote(name).text, used > 0 ? names : "there are none",
                   used >= sizeof names ? "..." : "");
}

enum err cli_schema_resolve(const struct cli_schema *schema, struct slice name,
                            struct policy_storage *ret_storage, uint64_t *ret_drop)
{
    const struct database *database;
    enum err err = policy_resolve(list_of(schema), name, ret_storage);

    if (err != ERR_OK)
        return err;
    database = find(schema, policy_storage_name(ret_storage));
    if (database == NULL || database->is_dropped)
        return refuse_name(schema, name);
    *ret_drop = database->drop;
    return ERR_OK;
}
