#include "client/cli/offline/cli_part.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/offline/cli_damage.h"
#include "client/cli/offline/cli_fsck.h"
#include "client/common/protocol/level.h"
#include "replication/log/log.h"
#include "replication/log/log_format.h"
#include "storage/base/types.h"
#include "storage/block/entry.h"
#include "storage/disk/dry_disk.h"

/* ---- The map ------------------------------------------------------------------------------- */

enum err cli_part_load_meta(const struct disk *disk, const char *dir, struct meta_state *ret_state)
{
    enum err err = meta_state_load(disk, dir, ret_state);

    if (err != ERR_NOT_FOUND)
        return err;
    *ret_state = (struct meta_state){.level = LEVEL_FIRST};
    return ERR_OK;
}

static enum err load_map(const struct disk *disk, struct cli_part *part)
{
    struct meta_state state;
    enum err err = cli_part_load_meta(disk, part->dir, &state);

    if (err != ERR_OK)
        return err;
    part->map = state.site;
    meta_state_fini(&state);
    return ERR_OK;
}

struct map_search {
    struct site_map *map;
    uint64_t index; /* The index of the entry that has the map, or 0 if none was found. */
};

static bool decode_map(const struct log_record *record, struct site_map *ret_map)
{
    struct entry_header header;

    return record->group == 0 && record->kind == LOG_ENTRY && record->payload != NULL &&
           entry_check(record->payload->bytes, record->payload->size, &header) == ERR_OK &&
           header.kind == ENTRY_SITE_MAP &&
           site_map_decode(record->payload->bytes + sizeof header,
                           record->payload->size - sizeof header, ret_map) == ERR_OK;
}

static enum err find_first_map(void *arg, const struct log_record *record)
{
    struct map_search *search = arg;

    if (record->group != 0 || record->kind != LOG_ENTRY)
        return ERR_OK;
    if (record->index <= search->index) /* Another leader has replaced that entry. */
        search->index = 0;
    if (search->index == 0 && decode_map(record, search->map))
        search->index = record->index;
    return ERR_OK;
}

static enum err find_newer_map(void *arg, const struct log_record *record)
{
    struct cli_part *part = arg;
    struct site_map map;

    if (decode_map(record, &map) && map.version >= part->map.version) {
        part->map = map;
        part->group_count = map.group_count;
    }
    return ERR_OK;
}

static enum err read_log(const struct cli_part *part,
                         enum err (*each)(void *arg, const struct log_record *record), void *arg)
{
    char dir[PATH_MAX];
    struct dry_disk dry;
    struct log_options log = {.disk = dry_disk_init(&dry, disk_system()),
                              .dir = dir,
                              .node = part->node,
                              .cluster = part->cluster,
                              .groups = SITE_GROUPS_MAX,
                              .file_bytes = LOG_FILE_BYTES_MIN};
    uint64_t end;

    (void)snprintf(dir, sizeof dir, "%s/log", part->dir);
    return log_check(&log, each, arg, &end);
}

enum err cli_part_find_map(struct cli_part *part)
{
    struct map_search search = {.map = &part->map};
    enum err err;

    if (part->map.version != 0)
        return ERR_OK;
    err = read_log(part, find_first_map, &search);
    if (err == ERR_OK && search.index != 0)
        part->group_count = part->map.group_count;
    else
        memset(&part->map, 0, sizeof part->map);
    return err;
}

enum err cli_part_find_newest_map(struct cli_part *part)
{
    return read_log(part, find_newer_map, part);
}

bool cli_part_is_foreign(const struct cli_part *part, const json_t *status)
{
    const char *name = json_string_value(json_object_get(status, "cluster"));
    const char *id = json_string_value(json_object_get(json_object_get(status, "site"), "site_id"));
    char own[sizeof "0123456789abcdef"];

    (void)snprintf(own, sizeof own, "%016" PRIx64, part->map.site);
    return (name != NULL && key_hash(name, strlen(name)) != part->cluster) ||
           (id != NULL && part->map.version != 0 && strcmp(id, own) != 0);
}

/* ---- Documents ------------------------------------------------------------------------------- */

struct body_search {
    const char *name;
    void (*each)(void *arg, struct slice body);
    void *arg;
};

static enum err find_saved_body(const char *dir, const struct body_search *search)
{
    const struct document *found;
    struct meta_state state;
    struct dry_disk dry;
    enum err err = cli_part_load_meta(dry_disk_init(&dry, disk_system()), dir, &state);

    if (err != ERR_OK)
        return err;
    found = documents_find(&state.documents, slice_from_text(search->name));
    if (found != NULL)
        search->each(search->arg, document_body(found));
    meta_state_fini(&state);
    return ERR_OK;
}

static enum err find_logged_body(void *arg, const struct log_record *record)
{
    const struct body_search *search = arg;
    struct entry_header header;
    struct documents_change change;
    struct document_edit *edits;
    struct reader reader;
    enum err err;

    if (record->group != 0 || record->kind != LOG_ENTRY || record->payload == NULL ||
        entry_check(record->payload->bytes, record->payload->size, &header) != ERR_OK ||
        header.kind != ENTRY_DOCUMENTS)
        return ERR_OK;
    reader =
        reader_on(record->payload->bytes + sizeof header, record->payload->size - sizeof header);
    err = documents_get_change(&reader, &change, &edits);
    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < change.count; i++)
        if (!edits[i].drop && slice_is(edits[i].name, search->name))
            search->each(search->arg, edits[i].body);
    free(edits);
    return ERR_OK;
}

enum err cli_part_each_body(const char *dir, const char *name,
                            void (*each)(void *arg, struct slice body), void *arg)
{
    struct body_search search = {name, each, arg};
    struct cli_part *part = malloc(sizeof *part);
    enum err err;

    if (part == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read %s", dir);
    err = cli_part_open(dir, part);
    if (err == ERR_OK)
        err = find_saved_body(dir, &search);
    if (err == ERR_OK)
        err = read_log(part, find_logged_body, &search);
    free(part);
    return err;
}

/* ---- The groups ---------------------------------------------------------------------------- */

static void count_shard(void *arg, const char *name)
{
    static const char prefix[] = "shard-";
    uint32_t *groups = arg;
    uint64_t number;

    if (strncmp(name, prefix, strlen(prefix)) == 0 &&
        cli_number(name + strlen(prefix), 0, SITE_GROUPS_MAX - 2, &number) && number + 2 > *groups)
        *groups = (uint32_t)number + 2;
}

enum err cli_part_open(const char *dir, struct cli_part *ret_part)
{
    struct dry_disk dry;
    const struct disk *disk = dry_disk_init(&dry, disk_system());
    char log[PATH_MAX];
    enum err err;

    memset(ret_part, 0, sizeof *ret_part);
    ret_part->dir = dir;
    (void)snprintf(log, sizeof log, "%s/log", dir);
    err = cli_fsck_log_owner(disk, log, &ret_part->node, &ret_part->cluster);
    if (err == ERR_OK)
        err = load_map(disk, ret_part);
    ret_part->group_count = ret_part->map.group_count;
    if (err == ERR_OK && ret_part->group_count == 0)
        err = disk->list(disk->ctx, dir, count_shard, &ret_part->group_count);
    if (err == ERR_OK && ret_part->group_count == 0)
        err = err_set(ERR_NOT_FOUND, "%s: is this the data directory of a node?", dir);
    return err;
}

bool cli_part_has_name(const char *dir, const char *name)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/%s", dir, name);
    return access(path, F_OK) == 0;
}

static bool has_store(const struct cli_part *part, uint32_t group)
{
    char name[32];

    (void)snprintf(name, sizeof name, "shard-%" PRIu32, group - 1);
    return cli_part_has_name(part->dir, name);
}

bool cli_part_votes(const struct cli_part *part, uint32_t group)
{
    return (part->map.groups[group].voters & site_map_bit(&part->map, part->node)) != 0 &&
           has_store(part, group);
}

enum err cli_part_scan(struct cli_part *part)
{
    struct dry_disk dry;
    struct cli_damage printer;
    struct cli_fsck_log log = {0};
    char path[PATH_MAX];
    enum err err;

    (void)snprintf(path, sizeof path, "%s/log", part->dir);
    cli_damage_init(&printer, stderr, false);
    err = cli_fsck_log_check(dry_disk_init(&dry, disk_system()), path, SITE_GROUPS_MAX,
                             &printer.sink, &log);
    if (err == ERR_OK && !log.good)
        err = err_set(ERR_CORRUPT, "%s cannot be read", path);
    for (uint32_t g = 0; g < part->group_count && err == ERR_OK; g++) {
        if (g == 0 || has_store(part, g))
            part->ends[g] = (struct site_log_end){log.groups[g].term, log.groups[g].last};
    }
    cli_fsck_log_fini(&log);
    return err;
}
