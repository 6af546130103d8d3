/*
 * meta_file.c - the saved state of the meta group: its bytes, and when they are written.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/level.h"
#include "client/common/protocol/policy.h"
#include "node/cluster/meta/meta_internal.h"
#include "node/rollups/state/rollup_list.h"
#include "storage/base/crc32c.h"
#include "storage/base/log_line.h"
#include "storage/disk/twin.h"

/* Every save rewrites the documents, which rarely change. So that they do not wear out a flash
 * disk, a save that can wait does so for a millisecond more for every four bytes of them. */
enum { META_SAVE_AFTER_MS = 5000, DOCUMENT_BYTES_PER_MS = 4 };
/* Likewise for a millisecond for each client of a large site. That is capped, because the shared
 * log keeps all files from the first entry that is not saved. */
enum { CLIENTS_DELAY_MS_MAX = 120000 };

/* ---- The bytes ----------------------------------------------------------------------------- */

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

/* The size of the map, which is 0 until the site has one, then the map. */
static void put_site(const struct site_map *site, struct bytes *out)
{
    struct bytes encoded = {0};

    if (site->version != 0)
        site_map_encode(site, &encoded);
    out->failed |= encoded.failed;
    bytes_put_string(out, encoded.data, encoded.size);
    bytes_fini(&encoded);
}

static void put_registry(const struct registry *registry, struct bytes *out)
{
    struct bytes encoded = {0};

    registry_put(registry, &encoded);
    out->failed |= encoded.failed;
    bytes_put_string(out, encoded.data, encoded.size);
    bytes_fini(&encoded);
}

static void put_documents(const struct documents *documents, struct bytes *out)
{
    struct bytes encoded = {0};

    documents_put(documents, &encoded);
    out->failed |= encoded.failed;
    bytes_put_string(out, encoded.data, encoded.size);
    bytes_fini(&encoded);
}

static void put_all_but_clients(const struct meta_state *state, struct bytes *out)
{
    const struct schema_map *map = &state->map;
    uint32_t version = version_of(state->level);

    if (version < META_VERSION_ROLLUPS && state->rollups.size > 0)
        version = META_VERSION_ROLLUPS;
    bytes_put_u32(out, META_MAGIC);
    bytes_put_u32(out, 0);
    bytes_put_u32(out, version);
    bytes_put_u64(out, state->applied);
    if (state->level >= LEVEL_SAVED)
        bytes_put_u32(out, state->level);
    if (state->level >= LEVEL_SITE_MAP)
        put_site(&state->site, out);
    if (state->level >= LEVEL_DOCUMENTS)
        put_documents(&state->documents, out);
    if (version >= META_VERSION_ROLLUPS)
        bytes_put_string(out, state->rollups.data, state->rollups.size);
    if (state->level >= LEVEL_REGISTRY)
        put_registry(&state->registry, out);
    bytes_put_u32(out, map->database_count);
    for (uint32_t i = 0; i < map->database_count; i++)
        put_database(&map->databases[i], state->level, out);
    bytes_put_u32(out, map->fields.totals.fields);
    for (uint32_t i = 0; i < map->fields.totals.tables; i++)
        put_fields(map->fields.tables[i], out);
}

static void put_clients_and_checksum(const struct access *access, struct bytes *out)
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
    put_all_but_clients(state, out);
    put_clients_and_checksum(&state->access, out);
}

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

void meta_state_fini(struct meta_state *state)
{
    schema_map_fini(&state->map);
    access_fini(&state->access);
    bytes_fini(&state->rollups);
    registry_fini(&state->registry);
    documents_fini(&state->documents);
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

/* ---- Reading ------------------------------------------------------------------------------- */

enum err meta_load(const struct node *node, struct meta_state *ret_state)
{
    uint8_t *bytes;
    size_t size;
    enum err err = twin_load(node->disk, node->options.node.data_dir, META_FILE, META_FILE_MAX,
                             meta_check, &bytes, &size);

    if (err == ERR_OK) {
        err = meta_decode(bytes, size, ret_state);
        if (err != ERR_OK && err != ERR_CORRUPT)
            err = err_wrap(err, "%s/" META_FILE, node->options.node.data_dir);
        free(bytes);
    }
    return err;
}

enum err meta_peek(const char *dir, struct meta_state *ret_state)
{
    char path[OPTIONS_PATH_MAX + sizeof "/" META_FILE];
    uint8_t *bytes;
    size_t size;
    enum err err;

    (void)snprintf(path, sizeof path, "%s/" META_FILE, dir);
    err = disk_read_all(disk_system(), path, META_FILE_MAX, &bytes, &size);
    if (err != ERR_OK)
        return err;
    err = meta_decode(bytes, size, ret_state);
    free(bytes);
    return err;
}

enum err meta_verify(const struct disk *disk, const char *dir)
{
    return twin_verify(disk, dir, META_FILE, META_FILE_MAX, meta_check);
}

/* ---- Saving -------------------------------------------------------------------------------- */

struct save_task {
    struct pool_job job;
    struct meta *meta;
    struct bytes bytes;
    struct access access; /* Owned. The pool encodes this snapshot, which may be large. */
    uint64_t applied;
    uint32_t level;
    enum err err;
    struct err_note note;
};

void meta_publish_level(struct meta *meta, uint32_t level)
{
    struct node *node = meta->replica->worker->node;
    uint32_t before = node_level(node);

    /* Relaxed: the level says something of the whole site, and nothing of other memory. */
    atomic_store_explicit(&node->level, level, memory_order_relaxed);
    if (before != 0 && level > before)
        log_info("the site is now at feature level %" PRIu32
                 "; rollback to an earlier release is no longer possible",
                 level);
}

static void save_run(struct pool_job *job)
{
    struct save_task *task = CONTAINER_OF(job, struct save_task, job);
    struct node *node = job->worker->node;

    put_clients_and_checksum(&task->access, &task->bytes);
    access_fini(&task->access);
    task->err = task->bytes.failed ? err_set(ERR_NO_MEMORY, "no memory to encode the clients")
                                   : twin_save(node->disk, node->options.node.data_dir, META_FILE,
                                               task->bytes.data, task->bytes.size);
    if (task->err != ERR_OK)
        err_save(&task->note, task->err);
}

static void save_done(struct pool_job *job)
{
    struct save_task *task = CONTAINER_OF(job, struct save_task, job);
    struct meta *meta = task->meta;

    meta->saving = false;
    if (task->err != ERR_OK) {
        log_error("failed to save the meta group's state, which remains in the log: %s",
                  task->note.detail);
        meta->changed_ms = worker_now_ms();
    } else {
        enum err err = group_sealed(meta->replica->group, task->applied);

        if (err != ERR_OK)
            log_warn("failed to prune the meta group's log: %s", err_detail());
        group_evict(meta->replica->group, task->applied);
        meta->saved = task->applied;
        meta_publish_level(meta, task->level);
    }
    bytes_fini(&task->bytes);
    free(task);
}

enum err meta_install(const struct node *node, struct slice state, uint64_t index)
{
    struct meta_state saved;
    enum err err = meta_decode(state.data, state.size, &saved);

    if (err != ERR_OK)
        return err;
    meta_state_fini(&saved);
    if (saved.applied != index)
        return err_set(ERR_INVALID,
                       "the meta group's snapshot ends at entry %" PRIu64 ", expected %" PRIu64,
                       saved.applied, index);
    return twin_save(node->disk, node->options.node.data_dir, META_FILE, state.data, state.size);
}

void meta_save_again(struct meta *meta)
{
    atomic_store(&meta->again, true);
}

static uint64_t save_delay_ms(const struct meta *meta)
{
    uint32_t clients = meta->state.access.count;
    uint64_t delay_ms =
        META_SAVE_AFTER_MS + documents_size(&meta->state.documents) / DOCUMENT_BYTES_PER_MS;

    /* A node that restarts without a quorum accepts the tokens of its saved state. */
    if (clients <= ACCESS_CLIENTS_FEW || meta->has_revoked)
        return delay_ms;
    return delay_ms + (clients < CLIENTS_DELAY_MS_MAX ? clients : CLIENTS_DELAY_MS_MAX);
}

static bool wants_save(struct meta *meta, uint64_t now_ms)
{
    bool changed = meta->changed_ms != 0 && now_ms - meta->changed_ms >= save_delay_ms(meta);

    return !meta->saving && (changed || atomic_load(&meta->again));
}

void meta_save_tick(struct meta *meta, uint64_t now_ms)
{
    struct save_task *task;

    if (!wants_save(meta, now_ms))
        return;
    task = calloc(1, sizeof *task);
    if (task == NULL)
        return; /* There is no memory. The next tick tries again. */
    put_all_but_clients(&meta->state, &task->bytes);
    if (task->bytes.failed) {
        bytes_fini(&task->bytes);
        free(task);
        return;
    }
    task->job = (struct pool_job){.run = save_run, .done = save_done};
    task->meta = meta;
    task->access = access_share(&meta->state.access);
    task->applied = meta->state.applied;
    task->level = meta->state.level;
    meta->changed_ms = 0;
    meta->has_revoked = false;
    atomic_store(&meta->again, false);
    meta->saving = true;
    worker_pool(meta->replica->worker, &task->job);
}
