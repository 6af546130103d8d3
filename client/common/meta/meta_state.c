#include "client/common/meta/meta_state.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/meta/rollup_list.h"
#include "client/common/protocol/level.h"
#include "storage/base/crc32c.h"
#include "storage/disk/meta_format.h"
#include "storage/disk/twin.h"

void meta_state_fini(struct meta_state *state)
{
    schema_map_fini(&state->map);
    access_fini(&state->access);
    bytes_fini(&state->rollups);
    registry_fini(&state->registry);
    documents_fini(&state->documents);
}

enum err meta_add_old_ids(struct documents *documents)
{
    struct document_edit edit = {.name = slice_from_text(DOCUMENT_SITE "old-ids"), .body = {"", 0}};
    struct documents_change change = {
        .base = documents->version, .client = {"", 0}, .edits = &edit, .count = 1};

    return documents_apply(documents, &change);
}

/* ---- Encoding ------------------------------------------------------------------------------ */

static uint32_t version_of(uint32_t level)
{
    return level >= LEVEL_TOKEN_DATES    ? META_VERSION
           : level >= LEVEL_MANY_CLIENTS ? META_VERSION_9
           : level >= LEVEL_DOCUMENTS    ? META_VERSION_8
           : level >= LEVEL_REGISTRY     ? META_VERSION_7
           : level >= LEVEL_SITE_MAP     ? META_VERSION_6
           : level >= LEVEL_POLICIES     ? META_VERSION_5
           : level >= LEVEL_SAVED        ? META_VERSION_2
                                         : META_VERSION_1;
}

static void put_database(const struct schema_database *database, uint32_t level, struct bytes *out)
{
    bytes_put_string(out, database->name, strlen(database->name));
    bytes_put_u64(out, database->retention_ns);
    bytes_put_u64(out, database->is_policy ? policy_mark(database->retention_bytes)
                                           : database->retention_bytes);
    bytes_put_u64(out, database->series_max);
    bytes_put_u64(out, database->drop);
    bytes_put_u8(out, database->dropped);
    if (level >= LEVEL_POLICIES)
        policy_put(&database->policies, out);
}

static void put_fields(const struct field_table *table, struct bytes *out)
{
    struct slice key = field_types_key(table);
    struct field_entry field;

    for (uint32_t cursor = 0; field_types_next(table, &cursor, &field);) {
        bytes_put_string(out, key.data, key.size);
        bytes_put_string(out, field.name.data, field.name.size);
        bytes_put_u8(out, (uint8_t)field.type);
    }
}

/* Append a part after its size, and free it. */
static void put_part(struct bytes *part, struct bytes *out)
{
    out->failed |= part->failed;
    bytes_put_string(out, part->data, part->size);
    bytes_fini(part);
}

void meta_encode_head(const struct meta_state *state, struct bytes *out)
{
    const struct schema_map *map = &state->map;
    uint32_t version = version_of(state->level);
    struct bytes part = {0};

    if (version < META_VERSION_ROLLUPS && state->rollups.size > 0)
        version = META_VERSION_ROLLUPS;
    bytes_put_u32(out, META_MAGIC);
    bytes_put_u32(out, 0);
    bytes_put_u32(out, version);
    bytes_put_u64(out, state->applied);
    if (state->level >= LEVEL_SAVED)
        bytes_put_u32(out, state->level);
    if (state->level >= LEVEL_SITE_MAP) {
        if (state->site.version != 0) /* The part is empty until the site has a map. */
            site_map_encode(&state->site, &part);
        put_part(&part, out);
    }
    if (state->level >= LEVEL_DOCUMENTS) {
        documents_put(&state->documents, &part);
        put_part(&part, out);
    }
    if (version >= META_VERSION_ROLLUPS)
        bytes_put_string(out, state->rollups.data, state->rollups.size);
    if (state->level >= LEVEL_REGISTRY) {
        registry_put(&state->registry, &part);
        put_part(&part, out);
    }
    bytes_put_u32(out, map->database_count);
    for (uint32_t i = 0; i < map->database_count; i++)
        put_database(&map->databases[i], state->level, out);
    bytes_put_u32(out, map->fields.totals.fields);
    for (uint32_t i = 0; i < map->fields.totals.tables; i++)
        put_fields(map->fields.tables[i], out);
}

void meta_encode_tail(const struct access *access, struct bytes *out)
{
    uint32_t crc;

    if (access->count > 0)
        access_put(access, out);
    if (out->failed)
        return;
    crc = crc32c(0, out->data + 8, out->size - 8);
    memcpy(out->data + 4, &crc, sizeof crc);
}

void meta_encode(const struct meta_state *state, struct bytes *out)
{
    meta_encode_head(state, out);
    meta_encode_tail(&state->access, out);
}

/* ---- Decoding ------------------------------------------------------------------------------ */

static enum err decode_fields(struct reader *reader, struct schema_map *map)
{
    uint32_t count = reader_u32(reader);

    for (uint32_t i = 0; i < count && !reader->bad; i++) {
        struct slice table, name;
        uint8_t type;
        enum err err;

        table.data = reader_string(reader, KEY_SIZE_MAX, &table.size);
        name.data = reader_string(reader, NAME_SIZE_MAX, &name.size);
        type = reader_u8(reader);
        if (reader->bad || type == 0 || type >= FIELD_TYPE_END)
            return err_set(ERR_CORRUPT, "field %u of %u is corrupt", i, count);
        err = schema_map_add(map, table, name, (enum field_type)type);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

static enum err decode_databases(struct reader *reader, uint32_t version, struct schema_map *map)
{
    uint32_t count = reader_u32(reader);

    for (uint32_t i = 0; i < count; i++) {
        struct schema_database database = {0};
        struct slice name;
        uint8_t dropped;
        enum err err;

        name.data = reader_string(reader, NAME_SIZE_MAX, &name.size);
        database.retention_ns = reader_u64(reader);
        database.retention_bytes = reader_u64(reader);
        database.series_max = reader_u64(reader);
        database.drop = reader_u64(reader);
        dropped = reader_u8(reader);
        if (version >= META_VERSION_5)
            policy_get(reader, &database.policies);
        if (reader->bad || name.size == 0 || memchr(name.data, 0, name.size) != NULL ||
            dropped > 1 || database.policies.first_dropped > dropped)
            return err_set(ERR_CORRUPT, "database %u of %u is corrupt", i, count);
        database.dropped = dropped == 1;
        database.is_policy = policy_take_mark(name, &database.retention_bytes);
        err = schema_map_set_database(map, name, &database);
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

enum err meta_check(const void *bytes, size_t size)
{
    struct reader reader = reader_on(bytes, size);
    uint32_t magic = reader_u32(&reader);
    uint32_t crc = reader_u32(&reader);

    if (reader.bad || magic != META_MAGIC || crc != crc32c(0, (const uint8_t *)bytes + 8, size - 8))
        return err_set(ERR_CORRUPT, "checksum mismatch in %zu bytes", size);
    return ERR_OK;
}

static enum err decode_level(struct reader *reader, uint32_t version, uint32_t *ret_level)
{
    uint32_t level = version == META_VERSION_1 ? LEVEL_FIRST : reader_u32(reader);

    if (reader->bad || (version != META_VERSION_1 && level < LEVEL_SAVED))
        return err_set(ERR_CORRUPT, "the site's feature level is corrupt");
    if (level > LEVEL)
        return err_set(
            ERR_VERSION,
            "the site is at feature level %" PRIu32
            ", but this release supports only %d: install the release that the other nodes run",
            level, (int)LEVEL);
    if (version == META_VERSION_ROLLUPS ? level != LEVEL_ROLLUPS : version != version_of(level))
        return err_set(ERR_CORRUPT,
                       "format version %" PRIu32 " does not support feature level %" PRIu32,
                       version, level);
    *ret_level = level;
    return ERR_OK;
}

static enum err decode_site(struct reader *reader, struct site_map *site)
{
    struct slice encoded = reader_slice(reader, SITE_MAP_SIZE_MAX);

    return reader->bad || encoded.size == 0 ? ERR_OK
                                            : site_map_decode(encoded.data, encoded.size, site);
}

static enum err decode_rollups(struct reader *reader, uint32_t version, struct bytes *rollups)
{
    struct slice list = reader_slice(reader, ROLLUP_LIST_SIZE_MAX);

    if (list.size == 0 && version > META_VERSION_ROLLUPS)
        return ERR_OK;
    if (list.size == 0)
        return err_set(ERR_CORRUPT, "the list of continuous queries is missing");
    bytes_put(rollups, list.data, list.size);
    return rollups->failed ? err_set(ERR_NO_MEMORY, "the list of continuous queries")
                           : rollup_list_check(list);
}

enum err meta_decode(const void *bytes, size_t size, struct meta_state *ret_state)
{
    struct reader reader = reader_on(bytes, size);
    struct meta_state state = {0};
    uint32_t version;
    enum err err = meta_check(bytes, size);

    if (err != ERR_OK)
        return err;
    (void)reader_u64(&reader); /* Skip the magic and the checksum. */
    version = reader_u32(&reader);
    if (version < META_VERSION_1 || version > META_VERSION)
        return err_set(ERR_VERSION, "unsupported format version %u; this release reads version %d",
                       version, (int)META_VERSION);
    state.applied = reader_u64(&reader);
    err = decode_level(&reader, version, &state.level);
    if (err == ERR_OK && state.level >= LEVEL_SITE_MAP)
        err = decode_site(&reader, &state.site);
    if (err == ERR_OK && state.level >= LEVEL_DOCUMENTS)
        err = documents_get(reader_slice(&reader, META_FILE_MAX), &state.documents);
    if (err == ERR_OK && version >= META_VERSION_ROLLUPS)
        err = decode_rollups(&reader, version, &state.rollups);
    if (err == ERR_OK && state.level >= LEVEL_REGISTRY)
        err = registry_get(reader_slice(&reader, META_FILE_MAX), &state.registry);
    if (err == ERR_OK)
        err = decode_databases(&reader, version, &state.map);
    if (err == ERR_OK)
        err = decode_fields(&reader, &state.map);
    if (err == ERR_OK && version != META_VERSION_1 && reader_left(&reader) > 0)
        err = access_get(&reader, &state.access);
    if (err == ERR_OK && state.level < LEVEL_MANY_CLIENTS &&
        state.access.count > ACCESS_CLIENTS_FEW)
        err =
            err_set(ERR_CORRUPT, "%u clients at feature level %u", state.access.count, state.level);
    if (err == ERR_OK && !reader_done(&reader))
        err = err_set(ERR_CORRUPT, "the contents do not match the size of %zu bytes", size);
    if (err != ERR_OK) {
        meta_state_fini(&state);
        return err;
    }
    *ret_state = state;
    return ERR_OK;
}

enum err meta_state_load(const struct disk *disk, const char *dir, struct meta_state *ret_state)
{
    uint8_t *bytes;
    size_t size;
    enum err err = twin_load(disk, dir, META_FILE, META_FILE_MAX, meta_check, &bytes, &size);

    if (err != ERR_OK)
        return err;
    err = meta_decode(bytes, size, ret_state);
    free(bytes);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "%s/" META_FILE, dir);
}
