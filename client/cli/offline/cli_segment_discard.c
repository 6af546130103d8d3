/*
 * cli_segment_discard.c - `millrace segment discard`: give up a corrupt segment for good.
 *
 * Replicas must have the same segments, so only the stopped node with the only replica of a shard
 * may change its manifest outside the log. Nodes that join later copy that manifest. The file is
 * moved away first, so after a crash the segment is still corrupt, and the command can be repeated.
 *
 * The node's own files cannot show that it has the only replica: a learner may have finished its
 * copy just before the node stopped, and a former member may not have deleted its own yet. So every
 * other node has to confirm that it has none. It cannot get one while this node is stopped.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/offline/cli_part.h"
#include "client/cli/offline/cli_segment.h"
#include "client/cli/offline/cli_target.h"
#include "client/cli/output/cli_loss.h"
#include "client/lib/client.h"
#include "storage/catalog/database_map.h"
#include "storage/store_damage.h"
#include "storage/text/plural.h"

enum { CONNECT_MS = 5000, NODE_LIST_SIZE = SITE_NODES_MAX * (SITE_HOST_MAX + sizeof ",[]:65535") };

struct discard {
    const struct cli_segment_options *options;
    const char *path;
    char shard_dir[PATH_MAX], data_dir[PATH_MAX], name[STORE_FILE_NAME_SIZE];
    struct manifest manifest; /* Owned. */
    struct segment_info segment;
    struct cli_part part;
};

/* ---- Checks -------------------------------------------------------------------------------- */

static enum err find_directories(struct discard *discard)
{
    char copy[PATH_MAX];

    (void)snprintf(copy, sizeof copy, "%s", discard->path);
    if (realpath(dirname(copy), discard->shard_dir) == NULL)
        return err_set(ERR_NOT_FOUND, "%s: %s", discard->path, strerror(errno));
    memcpy(copy, discard->shard_dir, sizeof copy);
    (void)snprintf(discard->data_dir, sizeof discard->data_dir, "%s", dirname(copy));
    return ERR_OK;
}

static enum err lock_node(const struct discard *discard, int *ret_fd)
{
    char path[PATH_MAX + 8];

    (void)snprintf(path, sizeof path, "%s/lock", discard->data_dir);
    *ret_fd = open(path, O_RDONLY | O_CLOEXEC);
    if (*ret_fd < 0)
        return err_set(ERR_NOT_FOUND, "%s is not in the data directory of a node: %s",
                       discard->path, strerror(errno));
    return flock(*ret_fd, LOCK_EX | LOCK_NB) == 0
               ? ERR_OK
               : err_set(ERR_BUSY, "%s is in use by a running node; stop it first",
                         discard->data_dir);
}

static enum err find_segment(struct discard *discard)
{
    const char *slash = strrchr(discard->path, '/');
    struct store_file *files = NULL, found = {0};
    uint32_t count = 0;
    enum err err =
        manifest_load_any(discard->options->disk, discard->shard_dir, &discard->manifest);

    if (err == ERR_OK)
        err = store_files_of(&discard->manifest, &files, &count);
    /* Search from the newest, since a wrapped name belongs to the later of two segments. */
    for (uint32_t i = count; i-- > 0 && err == ERR_OK && found.kind != STORE_FILE_SEGMENT;) {
        if (files[i].kind != STORE_FILE_SEGMENT)
            continue;
        err = segment_name_on_disk(discard->options->disk, discard->shard_dir, files[i].number,
                                   discard->name);
        if (err == ERR_OK && strcmp(discard->name, slash != NULL ? slash + 1 : discard->path) == 0)
            found = files[i];
    }
    free(files);
    if (err != ERR_OK)
        return err;
    if (found.kind != STORE_FILE_SEGMENT)
        return err_set(ERR_NOT_FOUND, "%s is not a segment that its shard uses", discard->path);
    discard->segment = found.segment;
    err = store_verify_contents(discard->options->disk, discard->path, discard->manifest.shard,
                                &found);
    if (err == ERR_OK)
        return err_set(ERR_INVALID, "%s is intact; use millrace delete to remove rows",
                       discard->path);
    return err == ERR_CORRUPT || err == ERR_IO || err == ERR_NOT_FOUND ? ERR_OK : err;
}

static enum err check_only_replica(struct discard *discard)
{
    const struct site_map *map = &discard->part.map;
    uint32_t group = discard->manifest.shard + 1;
    enum err err = cli_part_open(discard->data_dir, &discard->part);

    if (err == ERR_OK)
        err = cli_part_find_newest_map(&discard->part);
    if (err != ERR_OK)
        return err;
    if (map->version == 0 || group >= map->group_count)
        return err_set(ERR_VERSION,
                       "the site has no map; start its nodes once, so that they create it");
    if (map->groups[group].voters != site_map_bit(map, discard->part.node))
        return err_set(ERR_INVALID,
                       "shard %" PRIu32 " has replicas on other nodes; start this node, which "
                       "repairs the file from them",
                       group - 1);
    return ERR_OK;
}

/* ---- The other nodes ----------------------------------------------------------------------- */

/* A copy that is still in progress does not count, since it starts over with the new manifest. */
static bool may_have_replica(const json_t *status, uint32_t shard)
{
    const json_t *group;
    size_t at;

    json_array_foreach(json_object_get(status, "rejoining"), at, group)
    {
        const char *state = json_string_value(json_object_get(group, "state"));

        if (state == NULL || strcmp(state, "is not started") == 0)
            return true;
        if (json_integer_value(json_object_get(group, "group")) == (json_int_t)shard + 1)
            return strcmp(state, "joining") != 0 && strcmp(state, "lost its log") != 0;
    }
    return !json_is_false(
        json_object_get(json_array_get(json_object_get(status, "shards"), shard), "hosted"));
}

static enum err check_node(const struct discard *discard, const json_t *site, uint64_t server)
{
    const json_t *status;
    size_t at;

    if (server == discard->part.node)
        return ERR_OK;
    json_array_foreach(json_object_get(site, "nodes"), at, status)
    {
        if (json_integer_value(json_object_get(status, "server")) != (json_int_t)server ||
            cli_part_is_foreign(&discard->part, status))
            continue;
        if (!may_have_replica(status, discard->manifest.shard))
            return ERR_OK;
        return err_set(ERR_INVALID,
                       "node %" PRIu64 " may have a replica of shard %" PRIu32
                       "; start this node, and run millrace cluster wait",
                       server, discard->manifest.shard);
    }
    return err_set(ERR_UNAVAILABLE,
                   "node %" PRIu64 " does not respond, and may have a replica of shard %" PRIu32
                   "; start that node or remove it, and check that this client is a reader",
                   server, discard->manifest.shard);
}

/* The other nodes may know members that this node's map lacks. */
static enum err check_site(const struct discard *discard, const json_t *site)
{
    const struct site_map *map = &discard->part.map;
    const json_t *each;
    enum err err = ERR_OK;
    size_t at;

    for (uint32_t i = 0; i < map->node_count && err == ERR_OK; i++)
        err = check_node(discard, site, map->nodes[i].id);
    json_array_foreach(json_object_get(site, "nodes"), at, each)
    {
        if (err == ERR_OK)
            err = check_node(discard, site,
                             (uint64_t)json_integer_value(json_object_get(each, "server")));
    }
    json_array_foreach(json_object_get(site, "unreachable"), at, each)
    {
        if (err == ERR_OK)
            err = check_node(discard, site, (uint64_t)json_integer_value(each));
    }
    return err;
}

static void list_other_nodes(const struct cli_part *part, char ret_list[NODE_LIST_SIZE])
{
    size_t size = 0;

    ret_list[0] = '\0';
    for (uint32_t i = 0; i < part->map.node_count; i++) {
        const struct site_node *node = &part->map.nodes[i];

        if (node->id != part->node && node->host[0] != '\0')
            size += (size_t)snprintf(ret_list + size, NODE_LIST_SIZE - size,
                                     strchr(node->host, ':') != NULL ? "%s[%s]:%u" : "%s%s:%u",
                                     size > 0 ? "," : "", node->host, node->native_port);
    }
}

static enum err check_other_nodes(const struct discard *discard)
{
    const char *command = discard->options->command;
    char listed[NODE_LIST_SIZE];
    struct millrace_options connect = {.nodes = discard->options->nodes, .timeout_ms = CONNECT_MS};
    struct millrace *m;
    json_t *site = NULL;
    enum err err;

    if (discard->part.map.node_count == 1)
        return ERR_OK;
    list_other_nodes(&discard->part, listed);
    if (connect.nodes == NULL && listed[0] != '\0')
        connect.nodes = listed;
    if (cli_open(command, &connect, &m) == CLI_OK) {
        enum millrace_code code = client_status(m, true, &site);

        if (code != MILLRACE_OK)
            (void)cli_failed(command, m, code);
        (void)millrace_close(m);
    }
    if (site == NULL)
        return err_set(ERR_UNAVAILABLE,
                       "the other nodes must confirm that they have no replica of the shard; start "
                       "them, and pass the credentials of a reader if the site requires them");
    err = check_site(discard, site);
    json_decref(site);
    return err;
}

/* ---- What is lost -------------------------------------------------------------------------- */

static bool follows_overlapping_segment(const struct discard *discard)
{
    const struct segment_info *own = &discard->segment;

    for (const struct segment_info *other = discard->manifest.segments;
         other->number != own->number; other++)
        if (other->database == own->database && other->time_min_ns <= own->time_max_ns &&
            other->time_max_ns >= own->time_min_ns)
            return true;
    return false;
}

static void report_loss(const struct discard *discard)
{
    const struct segment_info *segment = &discard->segment;
    const char *command = discard->options->command;
    char first[CLI_TIME_SIZE], last[CLI_TIME_SIZE];
    struct slice database = slice_from_text("(unknown)");
    struct database_map databases = {0};
    struct catalog_folder folder;

    if (cli_segment_catalog(discard->options, discard->path, &folder) &&
        database_map_extend(&databases, &folder.view) == ERR_OK &&
        segment->database < databases.count && databases.names[segment->database].size > 0)
        database = databases.names[segment->database];
    cli_time_format(segment->time_min_ns, first);
    cli_time_format(segment->time_max_ns, last);
    cli_error(command, 0,
              "%s with %s of database \"%.*s\" in shard %" PRIu32
              " will be lost, from %s to %s; uplinks, subscriptions and continuous queries that "
              "have not read them will not get them",
              plural(segment->rows, "row").text, plural(segment->points, "value").text,
              (int)database.size, database.data, discard->manifest.shard, first, last);
    if (follows_overlapping_segment(discard))
        cli_error(command, 0, "values that these rows had overwritten will be visible again");
    database_map_fini(&databases);
    catalog_folder_close(&folder);
}

/* ---- The change ---------------------------------------------------------------------------- */

/* A compaction that needs the segment could never be made. Its other inputs stay as they are. */
static enum err cancel_compactions(struct compactions *list, uint64_t number)
{
    for (uint32_t i = list->count; i-- > 0;) { /* Later ones may be made of earlier ones. */
        uint64_t *parts;
        uint32_t count;
        enum err err = compactions_parts(list, &list->items[i], &parts, &count);

        if (err != ERR_OK)
            return err;
        if (compactions_have(parts, count, number))
            compactions_remove(list, list->items[i].info.number);
        free(parts);
    }
    return ERR_OK;
}

static enum err remove_segment(struct discard *discard)
{
    const struct disk *disk = disk_system();
    char dir[PATH_MAX + 16], kept[PATH_MAX + 64];
    enum err err = cancel_compactions(&discard->manifest.compactions, discard->segment.number);

    (void)snprintf(dir, sizeof dir, "%s/discarded", discard->data_dir);
    (void)snprintf(kept, sizeof kept, "%s/shard-%" PRIu32 "-%s", dir, discard->manifest.shard,
                   discard->name);
    manifest_remove(&discard->manifest, &discard->segment.number, 1);
    if (err == ERR_OK)
        err = disk->make_dir(disk->ctx, dir);
    if (err == ERR_OK && access(discard->path, F_OK) == 0)
        err = disk->rename(disk->ctx, discard->path, kept);
    if (err == ERR_OK)
        err = disk->sync_dir(disk->ctx, dir);
    if (err == ERR_OK)
        err = disk->sync_dir(disk->ctx, discard->data_dir);
    if (err == ERR_OK)
        err = manifest_save(&discard->manifest, disk, discard->shard_dir);
    if (err == ERR_OK)
        err = cli_target_give(discard->shard_dir, discard->data_dir);
    if (err == ERR_OK)
        err = cli_target_give(dir, discard->data_dir);
    if (err == ERR_OK)
        printf("%s was discarded; what is left of the file is in %s\n", discard->path, dir);
    return err;
}

int cli_segment_discard(const struct cli_segment_options *options, const char *path)
{
    struct discard discard = {.options = options, .path = path};
    int code = CLI_OK, fd = -1;
    enum err err = find_directories(&discard);

    if (err == ERR_OK)
        err = lock_node(&discard, &fd);
    if (err == ERR_OK)
        err = find_segment(&discard);
    if (err == ERR_OK)
        err = check_only_replica(&discard);
    if (err == ERR_OK)
        err = check_other_nodes(&discard);
    if (err == ERR_OK) {
        report_loss(&discard);
        code = cli_loss_confirm(options->command, options->yes);
    }
    if (err == ERR_OK && code == CLI_OK)
        err = remove_segment(&discard);
    if (err != ERR_OK)
        code = cli_error(options->command, CLI_FAILED, "%s", err_detail());
    manifest_fini(&discard.manifest);
    if (fd >= 0)
        (void)close(fd);
    return code;
}
