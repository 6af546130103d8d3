#include "client/cli/offline/cli_split_meta.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/common/cli.h"
#include "client/common/meta/meta_state.h"
#include "client/common/protocol/documents.h"
#include "client/common/protocol/message.h"
#include "client/common/protocol/policy.h"
#include "client/common/protocol/site_recovery.h"
#include "storage/base/audit_key.h"
#include "storage/base/buf.h"
#include "storage/base/integers.h"
#include "storage/block/entry.h"
#include "storage/disk/dry_disk.h"
#include "storage/disk/meta_format.h"
#include "storage/disk/twin.h"
#include "storage/text/quote.h"

/* No limit is raised beyond this, since the mark of a policy takes the higher bits. */
#define LIMIT_MAX ((UINT64_C(1) << 56) - 1)

struct change {
    uint64_t before, after;
};

struct cli_split_database {
    struct bytes name;
    struct split_usage *usages; /* Owned: one for each old shard that has the database. */
    uint32_t usage_count, usage_capacity;
    struct change bytes, series; /* Its latest limits. */
};

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "no memory for the site's metadata");
}

void cli_split_meta_fini(struct cli_split_meta *meta)
{
    for (uint32_t i = 0; i < meta->database_count; i++) {
        bytes_fini(&meta->databases[i].name);
        free(meta->databases[i].usages);
    }
    free(meta->databases);
    bytes_fini(&meta->file);
}

static struct cli_split_database *find(const struct cli_split_meta *meta, struct slice name)
{
    for (uint32_t i = 0; i < meta->database_count; i++) {
        if (slice_equal(bytes_text(&meta->databases[i].name), name))
            return &meta->databases[i];
    }
    return NULL;
}

/* NULL: there is no memory. */
static struct cli_split_database *find_or_add(struct cli_split_meta *meta, struct slice name)
{
    struct cli_split_database *database = find(meta, name);

    if (database != NULL ||
        !ARRAY_GROW(meta->databases, meta->database_capacity, meta->database_count, 8))
        return database;
    database = &meta->databases[meta->database_count++];
    *database = (struct cli_split_database){0};
    bytes_put(&database->name, name.data, name.size);
    return database->name.failed ? NULL : database;
}

enum err cli_split_meta_add_usage(struct cli_split_meta *meta, const struct split_usage *usage)
{
    struct cli_split_database *database = find_or_add(meta, usage->database);

    if (database == NULL ||
        !ARRAY_GROW(database->usages, database->usage_capacity, database->usage_count, 4))
        return no_memory();
    database->usages[database->usage_count] = *usage;
    database->usages[database->usage_count++].database = bytes_text(&database->name);
    return ERR_OK;
}

enum err cli_split_meta_add_all(struct cli_split_meta *meta, const struct cli_split_meta *other)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < other->database_count; i++) {
        for (uint32_t k = 0; k < other->databases[i].usage_count && err == ERR_OK; k++)
            err = cli_split_meta_add_usage(meta, &other->databases[i].usages[k]);
    }
    return err;
}

/* ---- Limits -------------------------------------------------------------------------------- */

/* The site has chosen this limit as a size for each shard. */
static bool is_refusals(struct slice name)
{
    return slice_is(name, AUDIT_KEY_STORAGE AUDIT_KEY_REFUSALS);
}

static uint64_t divide_up(uint64_t number, uint64_t divisor)
{
    return number / divisor + (number % divisor != 0);
}

static uint64_t limit_for(const struct cli_split_meta *meta, uint64_t share)
{
    uint64_t shards = (uint64_t)meta->shards * meta->factor;

    return min_u64(share, LIMIT_MAX / shards) * shards;
}

/* The fullest child keeps the same part of its share that the parent had. A child that was not seen
 * may have all rows of its parent. */
uint64_t cli_split_meta_bytes(const struct cli_split_meta *meta, struct slice name, uint64_t limit)
{
    const struct cli_split_database *database = find(meta, name);
    uint64_t share = min_u64(limit, LIMIT_MAX) / meta->shards;
    uint64_t needed = meta->is_partial || is_refusals(name) ? share : 0;

    for (uint32_t i = 0; database != NULL && i < database->usage_count && share > 0; i++) {
        const struct split_usage *usage = &database->usages[i];
        uint64_t whole = min_u64(usage->parent_bytes, usage->bytes);

        if (whole > 0) {
            double wanted = (double)share * (double)usage->bytes_most / (double)whole;

            needed = max_u64(needed, wanted < 0x1p56 ? (uint64_t)wanted : LIMIT_MAX);
        }
    }
    return max_u64(limit, limit_for(meta, needed));
}

/* New series spread evenly, so each child would get an equal part of those that its parent could
 * still take. Space for half of that is enough, which leaves a generous limit as it is. */
uint64_t cli_split_meta_series(const struct cli_split_meta *meta, struct slice name, uint64_t limit)
{
    const struct cli_split_database *database = find(meta, name);
    uint64_t share = divide_up(limit, meta->shards), needed = meta->is_partial ? share : 0;

    for (uint32_t i = 0; database != NULL && i < database->usage_count; i++) {
        const struct split_usage *usage = &database->usages[i];

        if (usage->series < share)
            needed = max_u64(needed, usage->series_most + divide_up(share - usage->series,
                                                                    2 * (uint64_t)meta->factor));
    }
    return needed <= divide_up(share, meta->factor) ? limit
                                                    : max_u64(limit, limit_for(meta, needed));
}

/* Raise the limits that are not NULL, and remember them for the report. */
static enum err raise_limits(struct cli_split_meta *meta, struct slice name, uint64_t *bytes,
                             uint64_t *series)
{
    struct cli_split_database *database = find_or_add(meta, name);

    if (database == NULL)
        return no_memory();
    if (bytes != NULL) {
        bool is_policy = policy_take_mark(name, bytes);

        database->bytes = (struct change){*bytes, cli_split_meta_bytes(meta, name, *bytes)};
        *bytes = is_policy ? policy_mark(database->bytes.after) : database->bytes.after;
    }
    if (series != NULL) {
        database->series = (struct change){*series, cli_split_meta_series(meta, name, *series)};
        *series = database->series.after;
    }
    return ERR_OK;
}

static void report(struct slice name, const char *option, struct change change, const char *effect)
{
    if (change.after != change.before)
        cli_error("restore", 0,
                  "warning: raised %s of database \"%s\" from %" PRIu64 " to %" PRIu64
                  ", so that no new shard %s sooner; millrace db alter changes it",
                  option, quote(name).text, change.before, change.after, effect);
}

void cli_split_meta_report(const struct cli_split_meta *meta)
{
    for (uint32_t i = 0; i < meta->database_count; i++) {
        const struct cli_split_database *database = &meta->databases[i];
        struct slice name = bytes_text(&database->name);

        if (is_refusals(name))
            continue;
        report(name, "--retention-bytes", database->bytes, "evicts rows");
        report(name, "--series-max", database->series, "refuses series");
    }
}

/* ---- Maps ---------------------------------------------------------------------------------- */

static enum err split_map(const struct cli_split_meta *meta, struct site_map *map)
{
    if (map->group_count != meta->shards + 1)
        return err_set(ERR_CORRUPT,
                       "the backup has site maps of %" PRIu32 " and %" PRIu32 " shards",
                       meta->shards, map->group_count - 1);
    site_recovery_split_map(map, meta->factor);
    return ERR_OK;
}

static enum err put_map(const struct cli_split_meta *meta, struct slice bytes, struct bytes *out)
{
    struct site_map map;
    enum err err = site_map_decode(bytes.data, bytes.size, &map);

    if (err == ERR_OK)
        err = split_map(meta, &map);
    if (err == ERR_OK)
        site_map_encode(&map, out);
    return err;
}

/* Append the bytes from `start` to the end of the reader. It stands at a string that is empty or
 * holds a map, and is moved past that. */
static enum err put_around_map(const struct cli_split_meta *meta, const void *start,
                               struct reader *reader, struct bytes *out)
{
    struct bytes map = {0};
    struct slice old;
    enum err err;

    bytes_put(out, start, (size_t)(reader->at - (const uint8_t *)start));
    old = reader_slice(reader, SITE_MAP_SIZE_MAX);
    if (reader->bad)
        return err_set(ERR_CORRUPT, "a site map of the backup is cut off");
    err = old.size > 0 ? put_map(meta, old, &map) : ERR_OK;
    bytes_put_slice(out, bytes_text(&map));
    bytes_put(out, reader->at, reader_left(reader));
    out->failed |= map.failed;
    bytes_fini(&map);
    return err == ERR_OK && out->failed ? no_memory() : err;
}

/* ---- meta.mrc ------------------------------------------------------------------------------ */

enum err cli_split_meta_adapt(struct cli_split_meta *meta, struct meta_state *state)
{
    enum err err = state->site.version != 0 ? split_map(meta, &state->site) : ERR_OK;

    for (uint32_t i = 0; i < state->map.database_count && err == ERR_OK; i++) {
        struct schema_database *database = &state->map.databases[i];

        if (!database->dropped)
            err = raise_limits(meta, slice_from_text(database->name), &database->retention_bytes,
                               &database->series_max);
    }
    if (err != ERR_OK)
        return err;
    meta_encode(state, &meta->file);
    return meta->file.failed ? no_memory() : ERR_OK;
}

enum err cli_split_meta_load(struct cli_split_meta *meta, const char *dir)
{
    struct meta_state state;
    struct dry_disk dry;
    enum err err = meta_state_load(dry_disk_init(&dry, disk_system()), dir, &state);

    if (err != ERR_OK)
        return err == ERR_NOT_FOUND ? ERR_OK : err; /* The log has everything. */
    err = cli_split_meta_adapt(meta, &state);
    meta_state_fini(&state);
    return err;
}

enum err cli_split_meta_save(const struct cli_split_meta *meta, const char *dir)
{
    if (meta->file.size == 0)
        return ERR_OK;
    return twin_save(disk_system(), dir, META_FILE, meta->file.data, meta->file.size);
}

/* ---- The log ------------------------------------------------------------------------------- */

static enum err put_database(struct cli_split_meta *meta, struct slice body, struct bytes *out)
{
    struct message_database message;
    enum err err = message_get_database(body.data, body.size, &message);

    if (err != ERR_OK)
        return err;
    if (message.op != DATABASE_ALTER) /* The earlier limits of this name no longer matter. */
        err = raise_limits(meta, message.name, &(uint64_t){0}, &(uint64_t){0});
    if (err == ERR_OK)
        err = raise_limits(meta, message.name, message.sets_bytes ? &message.retention_bytes : NULL,
                           message.sets_series ? &message.series_max : NULL);
    message_put_database(&message, out);
    return err;
}

static enum err put_documents(const struct cli_split_meta *meta, struct slice body,
                              struct bytes *out)
{
    struct reader reader = reader_on(body.data, body.size);
    struct documents_change change;
    struct document_edit *edits;
    enum err err = documents_get_change(&reader, &change, &edits);

    if (err != ERR_OK)
        return err;
    free(edits);
    return put_around_map(meta, body.data, &reader, out);
}

static enum err replace_body(struct buf **command, struct entry_header header,
                             const struct bytes *body)
{
    struct buf *entry = entry_new(header, body);

    if (entry == NULL)
        return no_memory();
    buf_unref(*command);
    *command = entry;
    return ERR_OK;
}

enum err cli_split_meta_edit(void *meta, struct buf **command)
{
    struct entry_header header;
    struct bytes out = {0};
    struct slice body;
    enum err err = entry_check((*command)->bytes, (*command)->size, &header);

    if (err != ERR_OK)
        return err;
    body = (struct slice){(const char *)(*command)->bytes + sizeof header,
                          (*command)->size - sizeof header};
    if (header.kind == ENTRY_SITE_MAP)
        err = put_map(meta, body, &out);
    else if (header.kind == ENTRY_DOCUMENTS)
        err = put_documents(meta, body, &out);
    else if (header.kind == ENTRY_DATABASE)
        err = put_database(meta, body, &out);
    else
        return ERR_OK;
    if (err == ERR_OK)
        err = replace_body(command, header, &out);
    bytes_fini(&out);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "the log of the site's metadata");
}
