/*
 * cli_backup.c - `millrace backup`: copy the replicas of one node, which may run, to a directory.
 *
 * Shards that the node does not hold are fetched from their leaders, unless the user has asked for
 * a part. The meta group is copied last, so that it knows the fields of all rows in the shards. If
 * a replica moves away meanwhile, the copy begins again.
 */
#include "client/cli/offline/cli_backup.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_numbers.h"
#include "client/cli/offline/cli_copy.h"
#include "client/cli/offline/cli_fetch.h"
#include "client/cli/offline/cli_offline.h"
#include "client/cli/offline/cli_part.h"
#include "client/cli/offline/cli_redact.h"
#include "client/cli/offline/cli_schedule.h"
#include "client/cli/offline/cli_target.h"
#include "client/common/protocol/frame.h"
#include "client/lib/client.h"
#include "storage/base/types.h"

/* ---- What the site has acknowledged ---------------------------------------------------------- */

/*
 * How far a site has acknowledged what was written to it, as log indexes.
 *
 * A row is acknowledged after the leader of its shard has committed its entry. So whoever has the
 * leader's log up to its commit index, as it was after that moment, has the row. A log that ends
 * with an entry of the leader's term is the leader's up to there. Before, it may have entries that
 * were never committed, and are replaced by later ones.
 */

enum {
    /* A node writes down the state of its groups ten times a second, and tells what it wrote. So
     * what it says after this is younger than the call. */
    FRESH_MS = 1000,
    POLLS_MAX = 10,
};

static int64_t integer(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

/* What the node says of the groups that it leads. A new leader is ready when it has committed an
 * entry of its own term: only then it knows what others had committed before. */
static void take_node(const json_t *node, struct cli_acked *acked)
{
    const json_t *shards = json_object_get(node, "shards"), *shard;
    int64_t server = integer(node, "server");
    size_t at;

    if (integer(node, "meta_leader") == server &&
        !json_is_false(json_object_get(node, "meta_ready")))
        acked->groups[0] = (struct cli_acked_group){(uint64_t)integer(node, "meta_applied"),
                                                    (uint64_t)integer(node, "meta_term")};
    json_array_foreach(shards, at, shard)
    {
        if (at + 1 < SITE_GROUPS_MAX && integer(shard, "leader") == server &&
            json_is_true(json_object_get(shard, "ready")) && integer(shard, "age_ms") < FRESH_MS)
            acked->groups[at + 1] = (struct cli_acked_group){(uint64_t)integer(shard, "commit"),
                                                             (uint64_t)integer(shard, "term")};
    }
}

struct backup {
    const char *from;
    const struct millrace_options *connect;
    struct cli_numbers shards;     /* Those of --shards. */
    bool local;                    /* --local */
    bool fetches[SITE_GROUPS_MAX]; /* By group: it comes from another node. */
    bool runs;                     /* A node runs in the directory. */
    bool keeps_reserve;            /* Even local files must leave the disk's reserve free. */
    int code;                      /* The exit code, if a failure has been printed already. */
    struct err_note failure;       /* What was printed then. */
    struct cli_part part;
    struct cli_acked acked;
    struct cli_copy copy;
    const char *unannounced; /* The destination, until the site has been told of it. */
};

/* Remember the failure that err_detail() describes, and that has been printed. */
static enum err give_up(struct backup *backup, int code)
{
    backup->code = code;
    err_save(&backup->failure, ERR_CANCELED);
    return ERR_CANCELED;
}

static enum err give_up_call(struct backup *backup, int code, const struct millrace *m)
{
    char why[ERR_DETAIL_MAX];

    (void)snprintf(why, sizeof why, "%s", millrace_last_error(m));
    (void)err_set(ERR_CANCELED, "%s", why);
    return give_up(backup, code);
}

static enum err open_site(struct backup *backup, struct millrace **ret_m)
{
    int code = cli_open("backup", backup->connect, ret_m);

    return code == CLI_OK ? ERR_OK : give_up_call(backup, code, NULL);
}

static bool is_complete(const struct backup *backup)
{
    for (uint32_t g = 0; g < backup->copy.group_count; g++) {
        if ((backup->copy.from[g] != NULL || backup->fetches[g]) &&
            backup->acked.groups[g].index == 0)
            return false;
    }
    return true;
}

/* What is known already stays, so that a busy node can catch up with it. */
static enum err take_site(struct backup *backup, const char *text)
{
    json_t *site = json_loads(text, 0, NULL);
    const json_t *nodes = json_object_get(site, "nodes"), *node;
    bool foreign = false;
    struct cli_acked now = {0};
    size_t at;

    json_array_foreach(nodes, at, node)
    {
        foreign |= cli_part_is_foreign(&backup->part, node);
        take_node(node, &now);
    }
    json_decref(site);
    /* Another site's log positions would cut the copy short, and its shards would be fetched. */
    if (foreign)
        return err_set(ERR_INVALID,
                       "%s belongs to a different site than the nodes that were contacted; pass "
                       "the address of its node with --node",
                       backup->from);
    for (uint32_t g = 0; g < SITE_GROUPS_MAX; g++) {
        if (backup->acked.groups[g].index == 0)
            backup->acked.groups[g] = now.groups[g];
    }
    return ERR_OK;
}

/* The copy reads the node's files directly, so the site learns of it only from this. A backup must
 * not fail for lack of an audit entry. */
static void announce(struct backup *backup, struct millrace *m)
{
    struct bytes path = {0};

    if (backup->unannounced == NULL)
        return;
    bytes_put_text(&path, backup->unannounced);
    backup->unannounced = NULL;
    (void)(client_order(m, FRAME_BACKUP, &path, NULL) == ERR_OK);
}

/* Ask the leaders for everything that was acknowledged before the call. It takes a second, and up
 * to ten while a shard has no leader. ERR_CANCELED: the reason is printed. */
static enum err ask_leaders(struct backup *backup)
{
    struct millrace *m;
    enum err err = ERR_OK;

    if (is_complete(backup))
        return ERR_OK;
    if (open_site(backup, &m) != ERR_OK)
        return ERR_CANCELED;
    for (unsigned i = 0; i < POLLS_MAX && err == ERR_OK && !is_complete(backup); i++) {
        char *text = NULL;
        enum millrace_code got;

        cli_sleep_ms(FRESH_MS);
        got = millrace_status(m, 1, &text);
        err = got == MILLRACE_OK ? take_site(backup, text)
                                 : give_up_call(backup, cli_failed("backup", m, got), m);
        free(text);
    }
    if (err == ERR_OK)
        announce(backup, m);
    millrace_close(m);
    if (err != ERR_OK || is_complete(backup))
        return err;
    (void)err_set(ERR_CANCELED, "a shard has no reachable leader; millrace status shows which one");
    return give_up(backup, cli_error("backup", CLI_UNREACHABLE, "%s", err_detail()));
}

static enum err fetch_shards(struct backup *backup, const char *to, struct log *log)
{
    struct millrace *m = NULL;
    enum err err = ERR_OK;

    for (uint32_t g = 1; g < backup->copy.group_count && err == ERR_OK; g++) {
        if (!backup->fetches[g])
            continue;
        if (m == NULL && open_site(backup, &m) != ERR_OK)
            return ERR_CANCELED;
        err = cli_fetch_shard(m, g - 1, backup->acked.groups[g].index, to, log);
        if (err == ERR_OK)
            continue;
        (void)err_wrap(err,
                       "node %" PRIu64 " does not hold shard %" PRIu32 ", and fetching it failed",
                       backup->part.node, g - 1);
        (void)give_up(backup, cli_error("backup", CLI_FAILED,
                                        "%s; to back up only the shards of this node, pass --local",
                                        err_detail()));
    }
    if (m != NULL)
        millrace_close(m);
    return err == ERR_OK ? ERR_OK : ERR_CANCELED;
}

static enum err before_meta(void *arg, const char *to, struct log *log)
{
    struct backup *backup = arg;
    enum err err = fetch_shards(backup, to, log);

    /* The shards may have rows that were written since the leaders were asked. */
    backup->acked.groups[0].index = 0;
    return err == ERR_OK ? ask_leaders(backup) : err;
}

/* ---- The command line ------------------------------------------------------------------------ */

static const char usage[] =
    "millrace backup [options] DATA_DIR TO   back up the site to the new directory TO\n"
    "millrace backup --scheduled [--now] DATA_DIR\n"
    "                                        take the node's scheduled backup, if one is due\n"
    "\n"
    "A backup of a running node contains every row that the site acknowledged before the backup\n"
    "began. A backup of a stopped node contains what that node has. Immutable files are\n"
    "hard-linked if TO is on the same file system, so copy TO to another machine to survive the\n"
    "loss of this one. The finished backup is read back and verified in full.\n"
    "\n"
    "The backup has the site's metadata and every shard. A running node fetches the shards that\n"
    "it does not hold from the others, which requires the admin role. If a shard is unavailable,\n"
    "the command fails. With --local or --shards, the backup has only some shards, so it cannot\n"
    "restore the site on its own.\n"
    "\n"
    "The stored settings backup.every, backup.keep and backup.to are the schedule. The package's\n"
    "timer runs --scheduled every minute; without systemd, let cron do that. It uses the node's\n"
    "admin socket, and runs as the owner of DATA_DIR even if root starts it.\n"
    "\n" CLI_SITE_HELP "  --local                 back up only the shards that the node holds\n"
    "  --shards N,...          back up only these shards, which the node must hold\n"
    "  --scheduled             follow the site's schedule; print nothing if no backup is due\n"
    "  --now                   with --scheduled: take a backup even if none is due\n"
    "  --json                  print the result of the verification as JSON\n"
    "\n"
    "Examples\n"
    "  millrace backup /var/lib/millrace /var/backups/millrace-monday\n"
    "  sudo millrace backup --scheduled --now /var/lib/millrace\n"
    "  millrace backup --shards 0,3 /var/lib/millrace /var/backups/millrace-monday\n"
    "\n" CLI_EXIT_HELP;

enum { TRIES_MAX = 20 };

/* ---- Backup -------------------------------------------------------------------------------- */

/* Lock the directory of a stopped node. -1: a node runs in it. -2: it is none, which is said. */
static int lock(const char *dir)
{
    char path[PATH_MAX];
    int fd;

    (void)snprintf(path, sizeof path, "%s/lock", dir);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return cli_error("backup", -2, "%s: %s: is this the data directory of a node?", path,
                         strerror(errno));
    if (flock(fd, LOCK_EX | LOCK_NB) == 0)
        return fd;
    (void)close(fd);
    return -1;
}

/* A replica that does not vote yet may be incomplete. The copy verifies that the others are not. */
static bool holds(const struct backup *backup, uint32_t group, bool rejoins)
{
    const struct cli_part *part = &backup->part;

    if (part->map.version == 0 || group == 0)
        return true;
    if (backup->runs)
        return cli_part_votes(part, group);
    return part->ends[group].index > 0 && (!rejoins || cli_part_votes(part, group));
}

static enum err choose_groups(struct backup *backup)
{
    struct cli_part *part = &backup->part;
    const struct cli_numbers *shards = &backup->shards;
    bool rejoins = cli_part_has_name(backup->from, "rejoin.mrj");
    enum err err = cli_part_open(backup->from, part);

    if (rejoins && (err != ERR_OK || part->map.version == 0))
        return err_set(ERR_INVALID,
                       "%s: this node is rejoining and its data is incomplete: use another node",
                       backup->from);
    if (err == ERR_OK && part->map.version == 0 && shards->count > 0)
        return err_set(ERR_INVALID, "--shards needs a site at feature level 6; leave it out");
    if (err == ERR_OK && part->map.version != 0 && !backup->runs)
        err = cli_part_scan(part);
    for (uint32_t i = 0; i < shards->count && err == ERR_OK; i++) {
        uint32_t group = (uint32_t)shards->list[i] + 1;

        if (group >= part->group_count || !holds(backup, group, rejoins))
            err = err_set(ERR_INVALID,
                          "node %" PRIu64 " does not hold shard %" PRIu32
                          "; millrace cluster nodes shows which nodes do",
                          part->node, group - 1);
    }
    backup->copy.group_count = part->group_count;
    for (uint32_t g = 0; g < part->group_count && err == ERR_OK; g++) {
        bool wanted = g == 0 || shards->count == 0 || cli_numbers_has(shards, g - 1);

        backup->copy.from[g] = wanted && holds(backup, g, rejoins) ? backup->from : NULL;
        backup->fetches[g] = backup->copy.from[g] == NULL && shards->count == 0 && !backup->local;
        if (backup->fetches[g] && !backup->runs)
            err = err_set(ERR_INVALID,
                          "node %" PRIu64 " is stopped and does not hold shard %" PRIu32
                          ", so its backup could not restore the site; back up a running node, or "
                          "pass --local for only the shards of this one",
                          part->node, g - 1);
    }
    return err;
}

static enum err try_copy(struct backup *backup, const char *to)
{
    struct cli_copy *copy = &backup->copy;
    struct cli_redact redact = {0};
    struct cli_target target;
    enum err err = choose_groups(backup);

    if (err == ERR_OK && backup->runs)
        err = ask_leaders(backup);
    if (err == ERR_OK)
        err = cli_target_begin(to, &target);
    if (err != ERR_OK)
        return err;
    copy->link = true;
    copy->redact = &redact;
    copy->reserve_dir = backup->keeps_reserve ? target.partial : NULL;
    copy->node = backup->part.node;
    copy->cluster = backup->part.cluster;
    if (backup->runs) {
        copy->need = &backup->acked;
        copy->before_meta = before_meta;
        copy->arg = backup;
    }
    err = cli_copy_run(copy, backup->from, target.partial);
    copy->reserve_dir = NULL;
    copy->redact = NULL;
    cli_redact_fini(&redact);
    return cli_target_end(&target, err, true);
}

static enum err copy_with_retries(struct backup *backup, const char *to)
{
    enum err err;

    backup->unannounced = to;
    err = try_copy(backup, to);
    /* A running node may have changed too much meanwhile. */
    for (unsigned i = 1; i < TRIES_MAX && err == ERR_UNAVAILABLE && backup->runs; i++) {
        cli_sleep_ms(1000);
        err = try_copy(backup, to);
    }
    return err;
}

enum err cli_backup_copy(const char *from, const struct millrace_options *connect, const char *to)
{
    static struct backup backup = {.runs = true, .keeps_reserve = true};
    enum err err;

    backup.from = from;
    backup.connect = connect;
    err = copy_with_retries(&backup, to);
    return backup.code != CLI_OK ? err_restore(&backup.failure) : err;
}

static int run(struct backup *backup, const char *to, bool json)
{
    int fd = lock(backup->from);
    enum err err;

    if (fd == -2)
        return CLI_FAILED;
    backup->runs = fd == -1;
    err = copy_with_retries(backup, to);
    if (fd >= 0)
        (void)close(fd);
    return backup->code != CLI_OK ? backup->code : cli_target_verify("backup", err, to, json);
}

int cli_backup(int argc, char **argv)
{
    static struct backup backup; /* It is large, and there is only one in a process. */
    static struct millrace_options connect = {.timeout_ms = 5000};
    bool json = false, scheduled = false, now = false;
    const struct cli_option options[] = {
        CLI_SITE_OPTIONS(&connect,
                         "a backup contains all databases; millrace export copies a single one"),
        {"shards", .parse = cli_numbers_parse_shards, .repeats = true, .ctx = &backup.shards},
        {"local", .flag = &backup.local},
        {"scheduled", .flag = &scheduled},
        {"now", .flag = &now},
        {"json", .flag = &json},
        {0},
    };
    int code = cli_option_parse("backup", usage, options, &argc, &argv);

    if (code != CLI_OK)
        return code;
    if (scheduled && (argc != 1 || json || backup.local || backup.shards.count > 0))
        return cli_usage("backup", "--scheduled takes DATA_DIR, and only --now and --node; the "
                                   "stored setting backup.to is its destination");
    if (scheduled)
        return cli_schedule_run(argv[0], connect.nodes, now);
    if (now)
        return cli_usage("backup", "--now needs --scheduled");
    if (argc != 2)
        return cli_usage("backup", "expected DATA_DIR and TO");
    backup.from = argv[0];
    backup.connect = &connect;
    return run(&backup, argv[1], json);
}
