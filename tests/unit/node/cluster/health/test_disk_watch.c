/*
 * Full disks in a site whose shards are on different nodes. This is node 1; its log and links are
 * mocked.
 */
#include <criterion/criterion.h>

#include "node/cluster/health/disk_watch.h"
#include "tests/support/partial_site.h"

enum { FIRST = 1, SECOND = 2 };

static struct worker worker;
static struct node node = {.server = 1, .shards = 2, .groups = 3, .workers = &worker};
static bool is_short;

uint64_t worker_now_ms(void)
{
    return 100000;
}

void worker_call(struct worker *from, struct worker *to, mail_run run, void *arg)
{
    (void)from;
    run(to, arg);
}

uint32_t links_level(const struct links *links, uint64_t server)
{
    (void)links;
    (void)server;
    return 0;
}

enum err links_frame(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                     struct buf *payload, bool urgent)
{
    (void)links, (void)to, (void)type, (void)request, (void)payload, (void)urgent;
    return ERR_UNAVAILABLE;
}

bool links_is_full(const struct links *links, uint64_t to)
{
    (void)links, (void)to;
    return false;
}

bool log_writer_is_short(const struct log_writer *writer)
{
    (void)writer;
    return is_short;
}

struct log_delay log_writer_delay(const struct log_writer *writer)
{
    (void)writer;
    return (struct log_delay){0};
}

void log_writer_probe(struct log_writer *writer)
{
    (void)writer;
}

uint64_t log_port_pending(const struct log_port *port)
{
    (void)port;
    return 0;
}

static void report_full(uint64_t from)
{
    struct bytes bytes = {0};
    struct buf *payload;

    disk_health_put_report(&(struct disk_health_report){.full = true}, &bytes);
    leader_health_put_report(&(struct leader_report){0}, &bytes);
    payload = buf_from(&bytes);
    disk_watch_receive(&worker, from, NULL, payload);
    buf_unref(payload);
    bytes_fini(&bytes);
    disk_watch_tick(&worker, worker_now_ms());
}

/* Nodes 1, 2 and 3 have the first shard; nodes 1, 31 and 32 have the second. */
static void set_up(void)
{
    static _Atomic uint64_t leaders[3];

    worker.node = &node;
    node.leaders = leaders;
    partial_site(&node, SITE_NODES_MAX, 7);
    partial_map.groups[SECOND].target = partial_map.groups[SECOND].voters = 1 | UINT32_C(3) << 30;
    partial_site_apply(&node);
}

TestSuite(disk_watch, .init = set_up);

Test(disk_watch, a_group_is_full_by_its_own_voters)
{
    is_short = true;
    report_full(20);
    cr_assert_not(node.disk_state.site_full);
    cr_assert(disk_watch_is_unfit(&node, FIRST) && disk_watch_is_unfit(&node, SECOND));
    report_full(32);
    cr_assert(node.disk_state.site_full && node.disk_state.group_full[SECOND]);
    cr_assert_not(node.disk_state.group_full[FIRST]);
    cr_assert(disk_watch_is_unfit(&node, FIRST) && !disk_watch_is_unfit(&node, SECOND));
    is_short = false;
    disk_watch_tick(&worker, worker_now_ms());
    cr_assert_not(node.disk_state.site_full || node.disk_state.group_full[SECOND]);
}

Test(disk_watch, a_new_member_does_not_inherit_the_full_disk_of_its_slot)
{
    is_short = true;
    report_full(32);
    cr_assert(node.disk_state.group_full[SECOND]);
    partial_map.nodes[31].id = 33;
    partial_site_apply(&node);
    disk_watch_tick(&worker, worker_now_ms());
    cr_assert_not(node.disk_state.group_full[SECOND]);
}
