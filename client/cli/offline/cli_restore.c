/*
 * cli_restore.c - `millrace restore`: from backups to the data directory of a node. It has three
 * forms:
 *
 *    a whole site, as it was   each node gets all of one backup, and the groups carry on
 *    --nodes                   each group goes to one node, which becomes its only voter
 *    --shards                  shards without a replica go to a stopped node of the site
 *
 * The last two leave a command (client/common/protocol/site_recovery.h) in the restart history,
 * which the node follows at its next start. With --nodes, --split rewrites the shards on the way
 * (cli_split.h).
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_numbers.h"
#include "client/cli/offline/cli_copy.h"
#include "client/cli/offline/cli_former.h"
#include "client/cli/offline/cli_offline.h"
#include "client/cli/offline/cli_part.h"
#include "client/cli/offline/cli_revocations.h"
#include "client/cli/offline/cli_split.h"
#include "client/cli/offline/cli_target.h"
#include "client/common/protocol/restore_record.h"
#include "replication/restart/restart_report.h"
#include "storage/base/rand.h"
#include "storage/base/types.h"
#include "storage/text/plural.h"

static const char usage[] =
    "millrace restore --id ID --cluster NAME BACKUP DATA_DIR\n"
    "millrace restore --id ID --cluster NAME --nodes ID,... [--split N] BACKUP... DATA_DIR\n"
    "millrace restore --shards N,... BACKUP... DATA_DIR\n"
    "\n"
    "The first two forms restore a site. Run the command for every node of the new site, with the\n"
    "same backups, before starting any of them. DATA_DIR must be empty or not exist. The first "
    "form\n"
    "needs a backup with every shard, and keeps the old node IDs. The second form restores onto "
    "any\n"
    "nodes: each shard goes to one of them, and the site then copies it to the others.\n"
    "\n"
    "The restored site contacts no broker, webhook, Alertmanager, center or device until an admin\n"
    "confirms with millrace acknowledge that it replaces the original. A rehearsal omits that.\n"
    "\n"
    "A managed site needs --nodes. After the restores, run millrace init on the node with the\n"
    "metadata, and millrace join on the others, which keep their restored shards.\n"
    "\n"
    "--split gives the new site more shards. Each old shard is rewritten into several, on the "
    "node\n"
    "that gets it. Pass the same N on every node, and set cluster.shards to it; millrace init "
    "does\n"
    "that by itself. Limits on the size and the series of databases are raised where a new shard\n"
    "would otherwise evict rows or refuse series sooner.\n"
    "\n"
    "A backup has the tokens, roles and CA of its time. If a newer backup or a data directory of\n"
    "the same site lies beside BACKUP or DATA_DIR, its revocations, restrictions and CA stay in\n"
    "force. For a site of several nodes, that happens only if you pass --nodes.\n"
    "\n"
    "The third form brings back shards of which no replica survived millrace node recover. "
    "DATA_DIR\n"
    "is that of the node that millrace status names, which must be stopped.\n"
    "\n"
    "  --id ID         node.id of the node\n"
    "  --cluster NAME  cluster.id of the new site; it must differ from the old one, so that\n"
    "                  nodes of the old site can never join it\n"
    "  --nodes ID,...  all nodes of the new site. The lowest ID gets the metadata and shard 0, "
    "the\n"
    "                  next one shard 1, and so on in turn\n"
    "  --arbiter ID    with three --nodes: this one becomes the arbiter, and gets no data\n"
    "  --own-shards    with --nodes: the backups need to have only the shards of this node\n"
    "  --split N       with --nodes: restore into N shards, a multiple of the backup's number\n"
    "  --shards N,...  the lost shards\n"
    "  --empty         with --shards, in place of BACKUP: continue without their rows\n"
    "  --revocations-from DIR\n"
    "                  also look for later revocations in this backup or data directory;\n"
    "                  it can be repeated\n"
    "  --ignore-revocations\n"
    "                  look nowhere: all clients, the CA and the uplinks are those of the backup\n"
    "  --json          print the result of the verification as JSON\n"
    "\n"
    "Examples\n"
    "  millrace restore --id 1 --cluster plant-7b /var/backups/millrace-monday /var/lib/millrace\n"
    "  millrace restore --id 2 --cluster plant-7b --nodes 1,2,3 /mnt/monday/* /var/lib/millrace\n"
    "  millrace restore --id 3 --cluster hq-b --nodes 1,2,3 --split 8 /mnt/hq /var/lib/millrace\n"
    "  millrace restore --shards 5 /mnt/monday/* /var/lib/millrace\n"
    "\n"
    "Exit codes: 0 success, 1 failure, 2 usage error\n";

enum { NODE_ID_MAX = 65535 };

struct restore {
    uint64_t node;
    uint64_t arbiter; /* Its ID, or 0 if there is none. */
    uint64_t split;   /* The new number of shards, or 0 without --split. */
    const char *cluster;
    struct cli_numbers nodes, shards;
    bool own_shards, empty, json;
    const char *to;

    uint32_t part_count;
    struct cli_part *parts; /* Owned. */
    struct cli_part own;    /* With --shards: the node's directory. */
    struct cli_copy copy;
    struct cli_revocations revocations;
    struct site_recovery recovery;
    struct restart_report history;
};

/* ---- The backups --------------------------------------------------------------------------- */

/* A shell expands a pattern for the parts of a backup to its files if it is a whole one. This cuts
 * such an argument to the backup, and drops repeats. Returns the number that is left. */
static int fold_backups(char **dirs, int count)
{
    int kept = 0;

    for (int i = 0; i < count; i++) {
        char copy[PATH_MAX], *parent;
        int same = 0;

        (void)snprintf(copy, sizeof copy, "%s", dirs[i]);
        parent = dirname(copy);
        if (count > 1 && access(dirs[i], F_OK) == 0 && !cli_part_has_name(dirs[i], "log") &&
            cli_part_has_name(parent, "log") && cli_part_has_name(parent, "lock"))
            memcpy(dirs[i], parent, strlen(parent) + 1);
        while (same < kept && strcmp(dirs[same], dirs[i]) != 0)
            same++;
        if (same == kept)
            dirs[kept++] = dirs[i];
    }
    return kept;
}

static enum err open_parts(struct restore *restore, char **dirs)
{
    enum err err = ERR_OK;

    restore->parts = calloc(restore->part_count + 1, sizeof *restore->parts);
    if (restore->parts == NULL)
        return err_set(ERR_NO_MEMORY, "%" PRIu32 " backups", restore->part_count);
    for (uint32_t i = 0; i < restore->part_count && err == ERR_OK; i++) {
        struct cli_part *part = &restore->parts[i], *first = &restore->parts[0];

        err = cli_part_open(dirs[i], part);
        if (err == ERR_OK)
            err = cli_part_find_map(part);
        if (err == ERR_OK &&
            (part->cluster != first->cluster || part->map.site != first->map.site ||
             part->group_count != first->group_count))
            err = err_set(ERR_INVALID, "%s and %s are backups of different sites", first->dir,
                          part->dir);
        if (err == ERR_OK && part->map.version != 0)
            err = cli_part_scan(part);
    }
    return err;
}

/* Return the backup with the most recent state of a group, or NULL if none has the group. */
static const struct cli_part *best_part(const struct restore *restore, uint32_t group)
{
    const struct cli_part *best = NULL;

    for (uint32_t i = 0; i < restore->part_count; i++) {
        const struct cli_part *part = &restore->parts[i];

        if (part->ends[group].index > 0 &&
            (best == NULL || site_recovery_is_ahead(part->ends[group], best->ends[group])))
            best = part;
    }
    return best;
}

static enum err find_group(const struct restore *restore, uint32_t group, const char **ret_dir)
{
    const struct cli_part *part = best_part(restore, group);

    if (part == NULL && group == 0)
        return err_set(ERR_NOT_FOUND, "no backup has the site's metadata");
    if (part == NULL)
        return err_set(ERR_NOT_FOUND,
                       "no backup has shard %" PRIu32 ": add the backup of a node that held it",
                       group - 1);
    *ret_dir = part->dir;
    return ERR_OK;
}

/* Have the node in `dir` carry out the command at its next start, in the generation
 * `history.next_generation`. */
static enum err leave_command(struct restore *restore, const char *dir)
{
    struct bytes command = {0};
    enum err err;

    site_recovery_encode(&restore->recovery, &command);
    restore->history.mapped = true;
    restore->history.plan = RESTART_REPORT_FOLLOW;
    restore->history.command = (struct slice){(const char *)command.data, command.size};
    err = command.failed ? err_set(ERR_NO_MEMORY, "the order to restore")
                         : restart_report_save(&restore->history, disk_system(), dir, true);
    bytes_fini(&command);
    return err;
}

/* ---- A site -------------------------------------------------------------------------------- */

static enum err choose_all(struct restore *restore)
{
    const struct cli_part *part = &restore->parts[0];
    const struct site_node *own = site_map_node(&part->map, restore->node);

    if (part->map.version != 0 && own == NULL)
        return err_set(ERR_INVALID,
                       "the old site has no node %" PRIu64 ": name the new nodes with --nodes",
                       restore->node);
    for (uint32_t g = 0; g < part->group_count; g++) {
        if (part->map.version != 0 && g > 0 && part->ends[g].index == 0)
            return err_set(ERR_NOT_FOUND,
                           "%s lacks shard %" PRIu32
                           ": pass backups that have every shard between them, with --nodes",
                           part->dir, g - 1);
        /* An arbiter would never update or delete the files. It rejoins the shards instead. */
        if (g == 0 || own == NULL || !own->arbiter)
            restore->copy.from[g] = part->dir;
    }
    return ERR_OK;
}

static void warn_of_old_arbiter(const struct restore *restore, const struct site_map *map)
{
    SITE_EACH (at, restore->arbiter == 0 ? site_map_sets(map).arbiters : 0) {
        if (cli_numbers_has(&restore->nodes, map->nodes[at].id))
            cli_error("restore", 0,
                      "warning: node %" PRIu64 " was an arbiter, and will store shards. To keep it "
                      "one, restore all nodes with --arbiter %" PRIu64,
                      map->nodes[at].id, map->nodes[at].id);
    }
}

static enum err choose_share(struct restore *restore)
{
    const struct cli_numbers *nodes = &restore->nodes;
    const struct cli_part *newest = best_part(restore, 0);
    enum err err = ERR_OK;

    if (newest == NULL)
        return err_set(ERR_INVALID,
                       "--nodes needs backups of a site at feature level 6: restore this one with "
                       "its old node IDs, start the site, then add or remove nodes");
    warn_of_old_arbiter(restore, &newest->map);
    site_recovery_found(&newest->map, nodes->list, nodes->count, restore->arbiter,
                        &restore->recovery);
    for (uint32_t g = 0; g < newest->group_count && err == ERR_OK; g++) {
        const struct cli_part *best = best_part(restore, g);
        const char *elsewhere;

        if (best != NULL)
            restore->recovery.groups[g].end = best->ends[g];
        if (site_recovery_keeper(&restore->recovery, g) == restore->node)
            err = find_group(restore, g, &restore->copy.from[g]);
        else if (!restore->own_shards)
            err = find_group(restore, g, &elsewhere);
    }
    /* Nodes that were restored with different lists or arbiters do not trust each other. */
    restore->history.next_generation = (struct restart_generation){
        .number = 1,
        .founder = site_recovery_keeper(&restore->recovery, 0),
        .id = key_hash(nodes->list, nodes->count * sizeof *nodes->list) ^ restore->copy.cluster ^
              restore->arbiter,
        .partial = true};
    return err;
}

/* The generation's number is the factor. A client that still holds series IDs of another number of
 * shards thus refuses this site, even if an earlier restore has used the same name. */
static enum err plan_split(struct restore *restore)
{
    uint32_t shards = restore->copy.group_count - 1, factor = (uint32_t)restore->split / shards;

    if (restore->split % shards != 0)
        return err_set(ERR_INVALID,
                       "the backup has %" PRIu32
                       " shards, so --split must be a multiple of %" PRIu32 ", not %" PRIu64,
                       shards, shards, restore->split);
    site_recovery_split(&restore->recovery, factor);
    restore->history.next_generation.number = factor;
    return ERR_OK;
}

/* A directory that a node has set aside lacks the file of immutable settings. */
static const char *find_fixed_settings(const struct restore *restore)
{
    uint32_t at = 0;

    while (at + 1 < restore->part_count && !cli_part_has_name(restore->parts[at].dir, "charter"))
        at++;
    return restore->parts[at].dir;
}

/* Nodes without keys could not connect, and only --nodes lets them join with new ones. */
static enum err check_managed(const struct restore *restore)
{
    const struct site_map *map = &restore->parts[0].map;

    if (restore->nodes.count == 0 && site_map_has_keys(map) && map->node_count > 1)
        return err_set(ERR_INVALID,
                       "a backup of a managed site has no keys: restore it with --nodes, then run "
                       "millrace init on the first node, and millrace join on the others");
    return ERR_OK;
}

static void explain_next_step(const struct restore *restore)
{
    uint64_t first = site_recovery_keeper(&restore->recovery, 0);

    if (restore->copy.from[0] != NULL)
        cli_error("restore", 0,
                  "the site will contact no broker, webhook, Alertmanager, center or device until "
                  "you acknowledge the problem \"" RESTORE_RECORD_SUBJECT "\" of millrace status; "
                  "do that only if it replaces the original");
    if (restore->nodes.count < 2 || !site_map_has_keys(&best_part(restore, 0)->map))
        return;
    if (restore->node == first)
        cli_error("restore", 0, "next, run millrace init --name %s --site-key FILE here",
                  restore->cluster);
    else
        cli_error("restore", 0,
                  "next, run millrace join here, with the token that millrace init prints on node "
                  "%" PRIu64,
                  first);
}

/* Without a map, the backup does not say how many nodes the site had. */
static enum err prepare_revocations(struct restore *restore)
{
    struct cli_revocations *revocations = &restore->revocations;
    bool shares = restore->nodes.count > 0;

    revocations->backup = shares ? best_part(restore, 0) : &restore->parts[0];
    revocations->copy = &restore->copy;
    revocations->to = restore->to;
    revocations->is_replicated = !shares && restore->parts[0].map.node_count != 1;
    if (revocations->is_replicated && revocations->from_count > 0)
        return err_set(ERR_INVALID,
                       "--revocations-from needs --nodes, unless the site has one node");
    return restore->copy.from[0] != NULL ? cli_revocations_check(revocations) : ERR_OK;
}

/* Each node gets every group here, and Raft needs a majority to have all that any of them has
 * applied. Backups of different ages break that rule, so each backup has a recovery generation of
 * its own, whose nodes trust no others. */
static enum err leave_generation(struct restore *restore, const char *dir)
{
    struct cli_part *part = &restore->parts[0];
    enum err err = part->map.version == 0 ? cli_part_scan(part) : ERR_OK;

    restore->history.mapped = true;
    restore->history.generation = (struct restart_generation){
        .number = 1,
        .id = key_hash(part->ends, part->group_count * sizeof *part->ends) ^ part->cluster};
    return err == ERR_OK ? restart_report_save(&restore->history, disk_system(), dir, true) : err;
}

static enum err restore_site(struct restore *restore)
{
    bool shares = restore->nodes.count > 0;
    const char *like = find_fixed_settings(restore);
    struct cli_target target;
    enum err err;

    restore->copy.group_count = restore->parts[0].group_count;
    err = check_managed(restore);
    if (err == ERR_OK)
        err = shares ? choose_share(restore) : choose_all(restore);
    if (err == ERR_OK && restore->split != 0)
        err = plan_split(restore);
    if (err == ERR_OK)
        err = prepare_revocations(restore);
    if (err == ERR_OK)
        err = cli_former_check(restore->revocations.backup->dir, restore->copy.cluster,
                               restore->split != 0);
    if (err == ERR_OK)
        err = cli_target_begin(restore->to, &target);
    if (err != ERR_OK)
        return err;
    err = restore->split != 0
              ? cli_split_run(&restore->copy, (uint32_t)restore->split, like, target.partial)
              : cli_copy_run(&restore->copy, like, target.partial);
    if (err == ERR_OK)
        err = cli_revocations_apply(&restore->revocations, target.partial);
    /* Only now, since the search for revocations compares the ends of logs. */
    if (err == ERR_OK && restore->copy.from[0] != NULL)
        err = cli_former_add(
            &(struct cli_former){.backup = restore->revocations.backup,
                                 .copy = &restore->copy,
                                 .name = restore->cluster,
                                 .splits = restore->split != 0,
                                 .is_replicated = restore->revocations.is_replicated},
            target.partial);
    if (err == ERR_OK && shares)
        err = leave_command(restore, target.partial);
    else if (err == ERR_OK && restore->revocations.is_replicated)
        err = leave_generation(restore, target.partial);
    return cli_target_end(&target, err, false);
}

/* ---- Lost shards --------------------------------------------------------------------------- */

static enum err choose_lost(struct restore *restore)
{
    const struct cli_part *own = &restore->own;
    enum err err = ERR_OK;

    if (restore->part_count > 0 && restore->parts[0].map.site != own->map.site)
        return err_set(ERR_INVALID, "%s is not a backup of the site of %s", restore->parts[0].dir,
                       own->dir);
    if (restore->part_count > 0 && restore->parts[0].group_count != own->group_count)
        return err_set(
            ERR_INVALID,
            "%s has %s, but the site has %" PRIu32 ": use a backup from the same side of the split",
            restore->parts[0].dir, plural(restore->parts[0].group_count - 1, "shard").text,
            own->group_count - 1);
    site_recovery_init(&restore->recovery, &own->map);
    restore->recovery.restored = true;
    for (uint32_t i = 0; i < restore->shards.count && err == ERR_OK; i++) {
        uint32_t shard = (uint32_t)restore->shards.list[i], group = shard + 1;
        uint64_t restorer = group < own->group_count ? site_recovery_restorer(&own->map, group) : 0;

        if (restorer == 0)
            return err_set(ERR_INVALID,
                           "shard %" PRIu32
                           " is not lost; if its nodes are gone, run millrace node "
                           "recover --lost first",
                           shard);
        if (restorer != own->node)
            return err_set(ERR_INVALID,
                           "shard %" PRIu32 " must be restored on node %" PRIu64
                           ", but %s belongs to node %" PRIu64,
                           shard, restorer, own->dir, own->node);
        site_recovery_keep(&restore->recovery, group, own->node);
        if (!restore->empty)
            err = find_group(restore, group, &restore->copy.from[group]);
    }
    restore->copy.group_count = own->group_count;
    restore->copy.node = own->node;
    restore->copy.cluster = own->cluster;
    return err;
}

static enum err begin_generation(struct restore *restore)
{
    struct restart_report *history = &restore->history;
    struct bytes buffer = {0};
    enum err err = restart_report_load(disk_system(), restore->to, &buffer, history);

    bytes_fini(&buffer);
    history->command = history->survey = (struct slice){0};
    if (err == ERR_OK && (history->plan != RESTART_REPORT_NO_PLAN || history->stale_by != 0))
        return err_set(ERR_INVALID,
                       "the node in %s has not finished a recovery or a restore: start it first",
                       restore->to);
    if (err == ERR_OK && history->generation.number == UINT32_MAX)
        return err_set(ERR_LIMIT, "no recovery generation is left: restore a backup to a new site");
    history->next_generation = (struct restart_generation){.number = history->generation.number + 1,
                                                           .founder = restore->own.node,
                                                           .partial = true,
                                                           .parent = history->generation.id};
    rand_entropy(&history->next_generation.id, sizeof history->next_generation.id);
    return err;
}

/* The node has no replica of these shards, so a directory of theirs is left over from a copy. */
static enum err move_shards(const struct restore *restore, const char *partial)
{
    const struct disk *disk = disk_system();
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < restore->shards.count && err == ERR_OK; i++) {
        char from[PATH_MAX + 32], to[PATH_MAX];

        (void)snprintf(from, sizeof from, "%s/shard-%" PRIu64, partial, restore->shards.list[i]);
        (void)snprintf(to, sizeof to, "%s/shard-%" PRIu64, restore->to, restore->shards.list[i]);
        if (restore->empty)
            err = disk->make_dir(disk->ctx, from);
        if (err == ERR_OK && rename(from, to) != 0)
            err = err_set(ERR_IO, "%s: %s; move it away, and retry", to, strerror(errno));
    }
    return err == ERR_OK ? disk->sync_dir(disk->ctx, restore->to) : err;
}

static enum err add_shards(struct restore *restore)
{
    char partial[PATH_MAX];
    enum err err = ERR_OK;

    (void)snprintf(partial, sizeof partial, "%s/partial", restore->to);
    cli_target_remove(partial);
    if (mkdir(partial, 0700) != 0)
        return err_set(ERR_IO, "%s: %s", partial, strerror(errno));
    if (!restore->empty)
        err = cli_copy_shards(&restore->copy, partial, restore->to);
    if (err == ERR_OK)
        err = move_shards(restore, partial);
    cli_target_remove(partial);
    if (err == ERR_OK)
        err = leave_command(restore, restore->to);
    return err;
}

static enum err restore_shards(struct restore *restore)
{
    char path[PATH_MAX];
    enum err err;
    int fd;

    (void)snprintf(path, sizeof path, "%s/lock", restore->to);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_set(ERR_NOT_FOUND, "%s: %s: is this the data directory of a node?", path,
                       strerror(errno));
    err = flock(fd, LOCK_EX | LOCK_NB) == 0
              ? cli_part_open(restore->to, &restore->own)
              : err_set(ERR_BUSY, "%s is in use by a running node: stop it first", restore->to);
    if (err == ERR_OK)
        err = choose_lost(restore);
    if (err == ERR_OK)
        err = begin_generation(restore);
    if (err == ERR_OK) {
        struct err_note added;

        /* Also after a failure, the node must be able to open what was written. */
        err_save(&added, add_shards(restore));
        err = cli_target_give(restore->to, restore->to);
        err = added.code != ERR_OK ? err_restore(&added) : err;
    }
    (void)close(fd);
    return err;
}

/* ---- The command --------------------------------------------------------------------------- */

static int check_usage(const struct restore *restore, int argc)
{
    const struct cli_numbers *nodes = &restore->nodes;

    if (restore->arbiter != 0 && (nodes->count != 3 || !cli_numbers_has(nodes, restore->arbiter)))
        return cli_usage("restore", "--arbiter must be one of exactly three --nodes");
    if (restore->revocations.ignores && restore->revocations.from_count > 0)
        return cli_usage("restore", "--ignore-revocations conflicts with --revocations-from");
    if (restore->split != 0 && nodes->count == 0)
        return cli_usage("restore", "--split needs --nodes, with the IDs of all nodes of the site");
    if (restore->shards.count > 0) {
        if (restore->revocations.ignores || restore->revocations.from_count > 0)
            return cli_usage("restore", "--shards restores no clients, so it has no revocations");
        if (restore->node != 0 || restore->cluster[0] != '\0' || nodes->count > 0 ||
            restore->own_shards)
            return cli_usage("restore", "--shards restores into an existing node, and takes "
                                        "neither --id, --cluster nor --nodes");
        if (restore->empty ? argc != 1 : argc < 2)
            return cli_usage("restore", "expected BACKUP or --empty, and DATA_DIR");
        return CLI_OK;
    }
    if (argc < 2 || restore->node == 0 || restore->cluster[0] == '\0')
        return cli_usage("restore", "expected --id, --cluster, BACKUP and DATA_DIR");
    if (restore->empty)
        return cli_usage("restore", "--empty needs --shards");
    if (nodes->count == 0 && (argc > 2 || restore->own_shards))
        return cli_usage("restore", "several backups, and --own-shards, need --nodes");
    if (nodes->count > SITE_NODES_MAX)
        return cli_usage("restore", "--nodes: a site has at most %d nodes", SITE_NODES_MAX);
    if (nodes->count > 0 && !cli_numbers_has(nodes, restore->node))
        return cli_usage("restore", "--nodes must include the node of --id");
    return CLI_OK;
}

static int run(struct restore *restore, char **dirs)
{
    enum err err = open_parts(restore, dirs);
    int code;

    restore->copy.node = restore->node;
    restore->copy.cluster = key_hash(restore->cluster, strlen(restore->cluster));
    if (err == ERR_OK && restore->shards.count > 0)
        err = restore_shards(restore);
    else if (err == ERR_OK && restore->copy.cluster == restore->parts[0].cluster)
        return cli_usage("restore",
                         "the old site is also named \"%s\": choose another name, so that its "
                         "nodes cannot join the new site",
                         restore->cluster);
    else if (err == ERR_OK)
        err = restore_site(restore);
    code = cli_target_verify("restore", err, restore->to, restore->json);
    if (code == CLI_OK)
        explain_next_step(restore);
    return code;
}

static int parse_id(const struct cli_option *option, char *value)
{
    if (!cli_number(value, 1, NODE_ID_MAX, option->ctx))
        return cli_usage("restore", "--%s: \"%s\" is not a number from 1 to 65535", option->name,
                         value);
    return CLI_OK;
}

static int parse_revocations_from(const struct cli_option *option, char *value)
{
    struct cli_revocations *revocations = option->ctx;

    if (revocations->from_count == CLI_REVOCATIONS_FROM_MAX)
        return cli_usage("restore", "--revocations-from can be given at most %d times",
                         (int)CLI_REVOCATIONS_FROM_MAX);
    revocations->from[revocations->from_count++] = value;
    return CLI_OK;
}

int cli_restore(int argc, char **argv)
{
    static struct restore restore; /* It is large, and there is only one in a process. */
    const struct cli_option options[] = {
        {"id", .parse = parse_id, .ctx = &restore.node},
        {"cluster", .text = &restore.cluster},
        {"nodes", .parse = cli_numbers_parse_ids, .repeats = true, .ctx = &restore.nodes},
        {"arbiter", .parse = parse_id, .ctx = &restore.arbiter},
        {"own-shards", .flag = &restore.own_shards},
        {"split", .number = &restore.split, .min = 1, .max = SITE_GROUPS_MAX - 1},
        {"shards", .parse = cli_numbers_parse_shards, .repeats = true, .ctx = &restore.shards},
        {"empty", .flag = &restore.empty},
        {"revocations-from", .parse = parse_revocations_from, .repeats = true,
         .ctx = &restore.revocations},
        {"ignore-revocations", .flag = &restore.revocations.ignores},
        {"json", .flag = &restore.json},
        {0},
    };
    int code;

    restore.cluster = "";
    code = cli_option_parse("restore", usage, options, &argc, &argv);
    if (code == CLI_OK && argc > 0) {
        restore.to = argv[argc - 1];
        argc = fold_backups(argv, argc - 1) + 1;
    }
    if (code == CLI_OK)
        code = check_usage(&restore, argc);
    if (code != CLI_OK)
        return code;
    restore.part_count = (uint32_t)argc - 1;
    code = run(&restore, argv);
    free(restore.parts);
    return code;
}
