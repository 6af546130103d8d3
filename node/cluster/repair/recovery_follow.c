/*
 * Executing a recovery command on one node. recovery_follow.h has the table of cases.
 *
 * PROBLEM     A group that has lost its quorum continues from one replica, the keeper's, which is
 *             outside Raft's rules. Another surviving replica may have entries that the keeper
 *             lacks, or could elect a second leader under its old configuration. Yet discarding all
 *             other replicas would leave the group with a single copy, and every node without its
 *             metadata.
 *
 * APPROACH    The log is replayed into groups that are never started, and decide() gives each a
 *             fate from what its log really has, which may be more than the survey showed. act()
 *             then marks the replicas to give up as lost, moves their files aside, and finally
 *             writes to the log: a drop for each of those, and a new term and configuration for
 *             each group that this node keeps. The log changes last because a repetition after a
 *             crash decides by it.
 *
 * EXAMPLE     A shard has the voters 1 to 5, and nodes 3, 4 and 5 are lost. Node 1 has entries up
 *             to 120 and node 2 up to 117, both in term 7, so node 1 is the keeper. In the site's
 *             first recovery the map gets version 10^9, so node 1 writes term 1,000,002 and entry
 *             121, a configuration in which only it votes. Node 2 is not ahead of entry 120, and
 *             two of five voters cannot elect a leader, so its replica stays. Had its log reached
 *             entry 122 after the survey, it would have been set aside.
 *
 * INVARIANTS  Only the keeper becomes the sole voter of a group. A replica of a recovered group
 *             stays on another node only if it is not ahead of the keeper's, and its old voters
 *             have no quorum. Nothing is deleted: a replica that the node abandons is moved aside
 *             before its log is dropped.
 */
#include "node/cluster/repair/recovery_follow.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/repair/state/rejoin_state.h"
#include "replication/raft/group_alone.h"
#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/base/log_line.h"
#include "storage/disk/meta_format.h"
#include "storage/disk/twin.h"

enum { TERMS_PER_RECOVERY = 1000 * 1000 };
/* A repetition after a crash jumps again, and should not reach the terms of the next recovery. */
enum { TERM_JUMP_MIN = TERMS_PER_RECOVERY / 100 };

enum fate { STAYS, KEPT, ABANDONED };

struct follow {
    struct node *node;
    const struct site_recovery *command;
    bool stale;
    struct log *log;
    uint64_t records;
    struct group *groups[NODE_GROUPS_MAX]; /* Owned. They are replayed, and never started. */
    enum fate fates[NODE_GROUPS_MAX];
};

/* ---- Deciding ------------------------------------------------------------------------------ */

static enum err replay(void *arg, const struct log_record *record)
{
    struct follow *follow = arg;
    struct group *group = follow->groups[record->group];

    follow->records++;
    return record->kind == LOG_ENTRY ? group_replay_sealed(group, record)
                                     : group_replay(group, record);
}

static enum err read_log(struct follow *follow, const struct log_options *log)
{
    enum err err = ERR_OK;

    for (uint32_t g = 0; g < follow->node->groups && err == ERR_OK; g++) {
        struct group_options options = {
            .number = g, .server = follow->node->server, .election_ms = 1, .heartbeat_ms = 1};

        err = group_new(&options, &(struct group_io){0}, &follow->groups[g]);
    }
    if (err == ERR_OK)
        err = log_open(log, replay, follow, &follow->log);
    return err == ERR_OK && follow->records == 0 ? err_set(ERR_NOT_FOUND, "the log is empty") : err;
}

/* Whether this node's replica of a group that begins anew elsewhere can be an ordinary follower of
 * the keeper. `left` counts its old voters that remain in the site and are not stale. */
static bool may_stay(const struct follow *follow, uint32_t g)
{
    const struct site_recovery *command = follow->command;
    struct group_remains remains = group_remains(follow->groups[g]);
    struct site_log_end end = {remains.last_term, remains.last};
    uint32_t left = 0;

    for (uint32_t i = 0; i < remains.voter_count; i++)
        left += (site_map_bit(&command->map, remains.voters[i]) & ~command->stale) != 0;
    return follow->node->rejoin->list.entries[g].state == REJOIN_NOT &&
           site_recovery_keeper(command, g) != 0 && !command->restored &&
           !site_recovery_is_ahead(end, command->groups[g].end) && remains.voter_count > 0 &&
           left <= remains.voter_count / 2;
}

/* The keeper may have lost its replica between the survey and this start. */
static bool can_keep(const struct follow *follow, uint32_t g)
{
    enum rejoin_state state = follow->node->rejoin->list.entries[g].state;

    if (follow->command->restored ||
        (!group_is_empty(follow->groups[g]) &&
         (state == REJOIN_NOT || state == REJOIN_READY || state == REJOIN_BEHIND)))
        return true;
    log_error("group=%" PRIu32 " cannot continue from this node, which has lost its replica since "
              "it was chosen: run millrace node recover again",
              g);
    return false;
}

/* Whether the log or the folder has anything. A folder whose log was lost may be the last copy. */
static bool has_data(const struct follow *follow, uint32_t g)
{
    char name[32];

    if (!group_is_empty(follow->groups[g]))
        return true;
    if (g == META_GROUP || follow->node->rejoin->list.entries[g].state != REJOIN_LOST)
        return false;
    (void)snprintf(name, sizeof name, "shard-%" PRIu32, shard_of_group(g));
    return !rejoin_is_empty_shard(follow->node, name);
}

static enum fate decide(const struct follow *follow, uint32_t g)
{
    const struct site_recovery *command = follow->command;

    if (site_recovery_keeper(command, g) == follow->node->server)
        return can_keep(follow, g) ? KEPT : STAYS;
    /* Every node needs the meta group, so a restored node that lacks it has to fetch it. */
    if (group_is_empty(follow->groups[g]) &&
        follow->node->rejoin->list.entries[g].state != REJOIN_READY)
        return g == META_GROUP || (command->groups[g].anew && has_data(follow, g)) ? ABANDONED
                                                                                   : STAYS;
    if (follow->stale)
        return ABANDONED;
    return !command->groups[g].anew || may_stay(follow, g) ? STAYS : ABANDONED;
}

/* ---- Setting replicas aside ---------------------------------------------------------------- */

struct aside {
    const struct disk *disk;
    const char *data;
    char dir[PATH_MAX];
    enum err err; /* The first error of copy_log_file(). */
};

/* A name that does not exist is skipped. */
static enum err transfer(const struct aside *aside, const char *name, bool move)
{
    const struct disk *disk = aside->disk;
    char from[2 * PATH_MAX], to[2 * PATH_MAX];
    enum err err;

    (void)snprintf(from, sizeof from, "%s/%s", aside->data, name);
    (void)snprintf(to, sizeof to, "%s/%s", aside->dir, name);
    err = move ? disk->rename(disk->ctx, from, to) : disk_copy(disk, from, to);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static void copy_log_file(void *arg, const char *name)
{
    struct aside *aside = arg;
    const char *ending = strrchr(name, '.');
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "log/%s", name);
    if (aside->err == ERR_OK && ending != NULL && strcmp(ending, ".log") == 0)
        aside->err = transfer(aside, path, false);
}

static enum err copy_log(struct aside *aside)
{
    const struct disk *disk = aside->disk;
    char from[PATH_MAX], to[PATH_MAX + 8];
    enum err err;

    (void)snprintf(from, sizeof from, "%s/log", aside->data);
    (void)snprintf(to, sizeof to, "%s/log", aside->dir);
    err = disk->make_dir(disk->ctx, to);
    if (err == ERR_OK)
        err = disk->list(disk->ctx, from, copy_log_file, aside);
    if (err == ERR_OK)
        err = aside->err;
    return err == ERR_OK ? disk->sync_dir(disk->ctx, to) : err;
}

/* Move the abandoned replicas to a new directory. It also gets the log and the metadata, which
 * makes it a usable backup of these shards. */
static enum err set_aside(const struct follow *follow)
{
    const struct node *node = follow->node;
    struct aside aside = {.disk = node->disk, .data = node->options.node.data_dir};
    bool has_rows = false, moves_meta = follow->fates[META_GROUP] == ABANDONED;
    enum err err;

    for (uint32_t g = 0; g < node->groups; g++)
        has_rows |= follow->fates[g] == ABANDONED && has_data(follow, g);
    if (!has_rows)
        return ERR_OK;
    (void)snprintf(aside.dir, sizeof aside.dir, "%s/" REJOIN_ASIDE_PARTIAL, aside.data);
    err = node->disk->make_dir(node->disk->ctx, aside.dir);
    if (err == ERR_OK)
        err = copy_log(&aside);
    if (err == ERR_OK)
        err = transfer(&aside, META_FILE, moves_meta);
    if (err == ERR_OK)
        err = transfer(&aside, META_FILE TWIN_SUFFIX, moves_meta);
    for (uint32_t shard = 0; shard < node->shards && err == ERR_OK; shard++) {
        char name[32];

        (void)snprintf(name, sizeof name, "shard-%" PRIu32, shard);
        if (follow->fates[group_of_shard(shard)] == ABANDONED)
            err = transfer(&aside, name, true);
    }
    return err;
}

/* ---- Acting -------------------------------------------------------------------------------- */

static enum err list_as(const struct follow *follow, enum fate fate, enum rejoin_state state)
{
    struct rejoin *rejoin = follow->node->rejoin;

    for (uint32_t g = 0; g < follow->node->groups; g++) {
        if (follow->fates[g] == fate)
            rejoin_list_set(&rejoin->list, g, state);
    }
    return rejoin_save(rejoin);
}

/* A node keeps its term when it deletes a replica, and accepts no leader of a lower term. So the
 * keeper jumps to a term that no node can have reached before this recovery. The map's version
 * counts recoveries but not elections, so the log's own term may have overtaken it. */
static uint64_t term_after_recovery(const struct follow *follow, uint32_t g)
{
    uint64_t by_log = group_remains(follow->groups[g]).last_term + TERM_JUMP_MIN;
    uint64_t by_map = follow->command->map.version / SITE_RECOVERY_STEP * TERMS_PER_RECOVERY;

    return by_log > by_map ? by_log : by_map;
}

static enum err write_records(const struct follow *follow)
{
    enum err err = ERR_OK;

    for (uint32_t g = 0; g < follow->node->groups && err == ERR_OK; g++) {
        struct log_record drop = {.group = g, .kind = LOG_DROP};

        if (follow->fates[g] == KEPT) {
            DCHECK(site_recovery_keeper(follow->command, g) == follow->node->server);
            log_warn("group=%" PRIu32 " continues from this replica, as its only voter", g);
            err = group_go_alone_after(follow->groups[g], follow->log,
                                       term_after_recovery(follow, g));
        } else if (follow->fates[g] == ABANDONED) {
            DCHECK(follow->node->rejoin->list.entries[g].state == REJOIN_LOST);
            err = log_write(follow->log, (struct log_record *const[]){&drop}, 1);
        } else if (follow->command->groups[g].anew && !group_is_empty(follow->groups[g])) {
            DCHECK(site_recovery_keeper(follow->command, g) == follow->node->server ||
                   may_stay(follow, g));
        }
    }
    return err == ERR_OK ? log_sync(follow->log) : err;
}

/* The log changes last, since a repetition after a crash decides by it. */
static enum err act(struct follow *follow)
{
    enum err err = list_as(follow, ABANDONED, REJOIN_LOST);

    if (err == ERR_OK)
        err = set_aside(follow);
    if (err == ERR_OK) /* This also gives the directory its final name. */
        err = rejoin_keep_aside(follow->node, REJOIN_KEEP_CORRUPT);
    if (err == ERR_OK && FAULT("recovery.follow"))
        err = err_set(ERR_IO, "injected before the log is changed");
    if (err == ERR_OK)
        err = write_records(follow);
    return err == ERR_OK ? list_as(follow, KEPT, REJOIN_NOT) : err;
}

enum err recovery_follow(struct node *node, const struct log_options *log,
                         const struct site_recovery *command, bool stale)
{
    struct follow *follow = calloc(1, sizeof *follow);
    uint32_t self = site_map_bit(&command->map, node->server);
    enum err err;

    if (follow == NULL)
        return err_set(ERR_NO_MEMORY, "the groups to recover");
    follow->node = node;
    follow->command = command;
    follow->stale =
        stale || site_map_is_retired(&command->map, node->server) || (command->stale & self) != 0;
    err = read_log(follow, log);
    for (uint32_t g = 0; g < node->groups && err == ERR_OK; g++)
        follow->fates[g] = decide(follow, g);
    if (err == ERR_OK && (err = act(follow)) != ERR_OK && err != ERR_DISK_FULL)
        err = err_wrap(ERR_IO, "failed to recover the site");
    if (follow->log != NULL)
        log_close(follow->log);
    for (uint32_t g = 0; g < node->groups; g++)
        group_free(follow->groups[g]);
    free(follow);
    return err;
}
