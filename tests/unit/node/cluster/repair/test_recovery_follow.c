/* What node 1 does with its replica of shard 0, for each kind of recovery command. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <unistd.h>

#include "node/cluster/repair/recovery_follow.h"
#include "node/cluster/repair/state/rejoin_state.h"
#include "replication/raft/configuration.h"
#include "tests/support/boundaries.h"

enum { GROUPS = 2, SHARD = 1, TERM = 3 };

static char dir[] = "/tmp/test_recovery_follow.XXXXXX"; /* The working directory. */
static struct node *node;
static struct log_options log_options;
static struct site_recovery command;
static struct log_record last[GROUPS]; /* Of each group, without its payload. */

static enum err note(void *arg, const struct log_record *record)
{
    (void)arg;
    last[record->group] = *record;
    return ERR_OK;
}

/* Nodes 1 to 5 vote in both groups, and nodes 3 to 5 are lost. */
static void set_up(void)
{
    struct site_map map = {
        .version = 5, .node_count = 2, .nodes = {{1}, {2}}, .group_count = GROUPS};
    struct log *log;

    cr_assert(mkdtemp(dir) != NULL && chdir(dir) == 0);
    node = calloc(1, sizeof *node);
    node->disk = disk_system();
    node->server = node->epoch = node->shards = 1;
    node->groups = GROUPS;
    (void)snprintf(node->options.node.data_dir, sizeof node->options.node.data_dir, "data");
    log_options = (struct log_options){
        .disk = node->disk, .dir = "data/log", .node = 1, .groups = GROUPS, .file_bytes = 1 << 16};
    cr_assert_eq(node->disk->make_dir(node->disk->ctx, "data"), ERR_OK);
    cr_assert_eq(node->disk->make_dir(node->disk->ctx, "data/shard-0"), ERR_OK);
    cr_assert_eq(disk_replace(node->disk, "data/shard-0", "00000001.mrs", "rows", 4), ERR_OK);
    cr_assert_eq(log_open(&log_options, note, NULL, &log), ERR_OK, "%s", err_detail());
    for (uint32_t g = 0; g < GROUPS; g++) {
        struct log_record entry = {
            .group = g, .kind = LOG_ENTRY, .type = RAFT_CHANGE, .index = 1, .term = TERM};

        cr_assert_eq(configuration_encode((const uint64_t[]){1, 2, 3, 4, 5}, 5, &entry.payload),
                     ERR_OK);
        cr_assert_eq(log_write(log, (struct log_record *const[]){&entry}, 1), ERR_OK);
        buf_unref(entry.payload);
    }
    cr_assert_eq(log_sync(log), ERR_OK);
    log_close(log);
    cr_assert_eq(rejoin_open(node, false, &node->rejoin), ERR_OK, "%s", err_detail());
    site_recovery_init(&command, &map);
    site_recovery_keep(&command, SHARD, 2);
    command.groups[SHARD].end = (struct site_log_end){TERM, 1};
}

static void tear_down(void)
{
    char shell[80];

    rejoin_free(node->rejoin);
    free(node);
    (void)snprintf(shell, sizeof shell, "rm -r %s", dir);
    cr_assert_eq(system(shell), 0);
}

TestSuite(recovery_follow, .init = set_up, .fini = tear_down);

static void follow(bool stale)
{
    uint64_t end;

    cr_assert_eq(recovery_follow(node, &log_options, &command, stale), ERR_OK, "%s", err_detail());
    cr_assert_eq(log_check(&log_options, note, NULL, &end), ERR_OK);
}

static bool exists(const char *path)
{
    return access(path, F_OK) == 0;
}

static bool is_abandoned(uint32_t group)
{
    bool dropped = last[group].kind == LOG_DROP;

    cr_assert_eq(node->rejoin->list.entries[group].state, dropped ? REJOIN_LOST : REJOIN_NOT);
    if (group == SHARD) {
        cr_assert_eq(exists("data/shard-0/00000001.mrs"), !dropped);
        cr_assert(!dropped || (exists("data/set-aside-1/shard-0/00000001.mrs") &&
                               exists("data/set-aside-1/log/00000001.log")));
    }
    return dropped;
}

Test(recovery_follow, a_replica_that_cannot_harm_the_keeper_stays)
{
    follow(false);
    cr_assert(!is_abandoned(META_GROUP) && !is_abandoned(SHARD));
    cr_assert_eq(last[SHARD].index, 1);
}

Test(recovery_follow, one_that_is_ahead_of_the_keeper_is_set_aside)
{
    command.groups[SHARD].end = (struct site_log_end){TERM - 1, 9};
    follow(false);
    cr_assert(!is_abandoned(META_GROUP) && is_abandoned(SHARD));
}

Test(recovery_follow, one_whose_voters_could_elect_a_leader_is_set_aside)
{
    command.map.nodes[command.map.node_count++].id = 3;
    command.stale = site_map_bit(&command.map, 3);
    follow(false);
    cr_assert_not(is_abandoned(SHARD), "a stale node gives up its vote");
    command.stale = 0;
    follow(false);
    cr_assert(is_abandoned(SHARD));
}

Test(recovery_follow, files_without_a_log_are_set_aside_if_their_group_begins_anew)
{
    struct log_record drop = {.group = SHARD, .kind = LOG_DROP};
    struct log *log;

    cr_assert_eq(log_open(&log_options, note, NULL, &log), ERR_OK);
    cr_assert_eq(log_write(log, (struct log_record *const[]){&drop}, 1), ERR_OK);
    cr_assert_eq(log_sync(log), ERR_OK);
    log_close(log);
    cr_assert_eq(rejoin_lose_group(node->rejoin, SHARD), ERR_OK);
    command.groups[SHARD].anew = false;
    follow(false);
    cr_assert(exists("data/shard-0/00000001.mrs"), "the group has all their rows");
    command.groups[SHARD].anew = true;
    follow(false);
    cr_assert(is_abandoned(SHARD));
}

Test(recovery_follow, a_stale_node_keeps_only_what_it_is_the_keeper_of_in_a_far_higher_term)
{
    site_recovery_keep(&command, SHARD, 1);
    follow(true);
    cr_assert(is_abandoned(META_GROUP) && !is_abandoned(SHARD));
    cr_assert_eq(last[SHARD].index, 2);
    cr_assert_gt(last[SHARD].term, 1000 * TERM);
}

Test(recovery_follow, the_term_jumps_from_below_every_boundary)
{
    site_recovery_keep(&command, SHARD, 1);
    for (unsigned i = 0; i <= BOUNDARIES_64; i++) {
        uint64_t term = (i == 0 ? boundary(0) : i == 1 ? 2000000 : boundary(i - 1)) - 1;
        struct log_record entry = {.group = SHARD,
                                   .kind = LOG_ENTRY,
                                   .type = RAFT_CHANGE,
                                   .index = 2 + 2 * i,
                                   .term = term};
        struct log *log;

        cr_assert_eq(log_open(&log_options, note, NULL, &log), ERR_OK);
        cr_assert_eq(configuration_encode((const uint64_t[]){1, 2, 3}, 3, &entry.payload), ERR_OK);
        cr_assert_eq(log_write(log, (struct log_record *const[]){&entry}, 1), ERR_OK);
        buf_unref(entry.payload);
        cr_assert_eq(log_sync(log), ERR_OK);
        log_close(log);
        follow(false);
        cr_assert_geq(last[SHARD].term, term + 10000);
    }
}
