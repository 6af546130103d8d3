/*
 * The reports of a site with a map, on node 1 of four. It stores shard 0, but not shard 1. The
 * links and the groups are mocked.
 */
#include <criterion/criterion.h>

#include "client/common/protocol/level.h"
#include "node/cluster/health/remote_cutoffs.h"
#include "node/cluster/health/site_reports.h"
#include "node/cluster/health/trust.h"
#include "node/cluster/membership/reports_wire.h"
#include "tests/support/partial_site.h"

enum { HERE = 1, PEERS = 3, GROUPS = 3, HOSTED = 1, ABSENT = 2, OTHERS = 14 };

static _Atomic uint64_t leaders[GROUPS];
static struct board_group status[GROUPS];
static struct worker worker;
static struct node node = {.server = HERE,
                           .shards = GROUPS - 1,
                           .groups = GROUPS,
                           .worker_count = 1,
                           .workers = &worker,
                           .leaders = leaders,
                           .board = status};
static uint64_t now_ms = 100000, distrusted;
static struct buf *sent;
static uint16_t sent_type;
static unsigned frames;

uint64_t worker_now_ms(void)
{
    return now_ms;
}

void worker_call(struct worker *from, struct worker *to, mail_run run, void *arg)
{
    (void)from;
    run(to, arg);
}

bool trust_has(const struct node *of, uint64_t server)
{
    (void)of;
    return server != distrusted;
}

uint32_t links_level(const struct links *links, uint64_t server)
{
    (void)links, (void)server;
    return LEVEL;
}

bool links_is_up(const struct links *links, uint64_t server)
{
    (void)links;
    (void)server;
    return true;
}

enum err links_frame(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                     struct buf *payload, bool urgent)
{
    (void)links;
    (void)request;
    (void)urgent;
    cr_assert_neq(to, HERE);
    frames++;
    buf_unref(sent);
    sent = buf_ref(payload);
    sent_type = type;
    return ERR_OK;
}

static struct group_state leading = {
    .leading = true,
    .term = 4,
    .configuration_index = 9,
    .configuration_committed = true,
    .servers = 3,
    .peers = {{.server = HERE}, {.server = 2}, {.server = 4, .learner = true}}};

void group_state(const struct group *group, struct group_state *ret_state)
{
    (void)group;
    *ret_state = leading;
}

static void set_up(void)
{
    cr_assert_eq(site_reports_open(&node), ERR_OK);
    worker.node = &node;
    node.disk = disk_system();
    node.options.node.data_dir[0] = '.';
    cr_assert_eq(uv_mutex_init(&node.board_lock), 0);
    partial_site(&node, PEERS + 1, 7);
    partial_map.groups[ABSENT].voters = OTHERS;
    partial_site_apply(&node);
}

static void tear_down(void)
{
    buf_unref(sent);
    schema_map_fini(&worker.schema);
    site_reports_close(&node);
}

TestSuite(site_reports, .init = set_up, .fini = tear_down);

/* Whether a tick and the end of its turn send a report. */
static bool tick_sends(uint64_t ms)
{
    unsigned before = frames;

    now_ms += ms;
    site_reports_tick(&worker, now_ms);
    site_reports_flush(&worker, now_ms);
    return frames > before;
}

/* What the last frame says of the hosted shard; zeroed: nothing. */
static struct group_report last_sent(void)
{
    struct group_report report = {0};
    struct node_report own;
    struct reader rest;
    uint32_t group;

    cr_assert_eq(reports_wire_open(reader_on(sent->bytes, sent->size), GROUPS, &own, &rest),
                 ERR_OK);
    cr_assert_gt(own.disk_total_bytes, 0);
    if (reports_wire_next_group(&rest, &group, &report))
        cr_assert_eq(group, HOSTED);
    return report;
}

static void lead(void)
{
    leaders[HOSTED] = HERE;
    site_reports_watch(&worker, HOSTED, NULL);
    site_reports_flush(&worker, now_ms);
    status[HOSTED].group = leading;
}

static void receive(uint64_t from, uint32_t group, struct group_report report)
{
    struct bytes bytes = {0};
    struct buf *payload;

    report.voters = report.voters == 0 ? OTHERS : report.voters;
    report.map_version = report.map_version == 0 ? partial_map.version : report.map_version;
    reports_wire_put_node(&(struct node_report){.disk_free_bytes = 5}, &bytes);
    reports_wire_put_group(group, &report, &bytes);
    payload = buf_from(&bytes);
    site_reports_receive(&worker, from, NULL, payload);
    buf_unref(payload);
    bytes_fini(&bytes);
}

/* ---- Sending ------------------------------------------------------------------------------- */

Test(site_reports, an_idle_node_reports_on_every_tenth_tick_and_to_a_new_link)
{
    for (unsigned tick = 0; tick <= 30; tick++)
        cr_assert_eq(tick_sends(100), tick % 10 == 0, "tick %u", tick);
    cr_assert_eq(frames, 4 * PEERS);
    cr_assert_eq(reports_node(&node.reports, HERE).at_ms, now_ms);
    site_reports_link_up(&worker);
    cr_assert(tick_sends(100));
}

Test(site_reports, a_site_without_a_map_sends_nothing)
{
    node.members.version = 0;
    site_reports_link_up(&worker);
    lead();
    cr_assert_not(tick_sends(1000));
    cr_assert_eq(frames, 0);
}

Test(site_reports, a_new_leader_and_each_change_are_reported_at_once)
{
    cr_assert(tick_sends(100));
    lead();
    cr_assert(last_sent().term == 4 && last_sent().index == 9);
    cr_assert(last_sent().voters == 3 && last_sent().learners == 8);
    status[HOSTED].store.segment_bytes = 77;
    cr_assert_not(tick_sends(100), "sizes can wait");
    status[HOSTED].group.configuration_committed = false;
    cr_assert(tick_sends(100));
    cr_assert(last_sent().index == 0 && last_sent().bytes == 77);
    status[HOSTED].drops_done = 12;
    cr_assert(tick_sends(100) && last_sent().drop == 12);
    partial_site_apply(&node);
    cr_assert(tick_sends(100) && last_sent().map_version == partial_map.version);
    leaders[HOSTED] = 2;
    cr_assert(tick_sends(1000) && last_sent().term == 0);
}

Test(site_reports, a_node_that_is_not_trusted_leads_nothing)
{
    distrusted = HERE;
    lead();
    cr_assert(tick_sends(1000) && last_sent().term == 0);
    distrusted = 2;
    receive(2, ABSENT, (struct group_report){.term = 9});
    cr_assert_eq(node_leader(&node, ABSENT), 0);
}

/* ---- Receiving ----------------------------------------------------------------------------- */

Test(site_reports, the_highest_term_leads_an_absent_shard_until_its_link_or_report_is_gone)
{
    receive(2, ABSENT, (struct group_report){.term = 5, .series = 40});
    cr_assert(leaders[ABSENT] == 2 && node.series[shard_of_group(ABSENT)] == 40);
    receive(2, ABSENT, (struct group_report){.term = 5, .series = 10, .next_id = 45});
    cr_assert_eq(node.series[shard_of_group(ABSENT)], 45);
    cr_assert_eq(reports_group(&node.reports, ABSENT).series, 10);
    cr_assert_eq(reports_node(&node.reports, 2).disk_free_bytes, 5);
    receive(3, ABSENT, (struct group_report){.term = 6});
    receive(2, ABSENT, (struct group_report){.term = 5});
    site_reports_link_down(&worker, 2);
    cr_assert_eq(node_leader(&node, ABSENT), 3);
    site_reports_link_down(&worker, 3);
    (void)tick_sends(100);
    cr_assert_eq(node_leader(&node, ABSENT), 0);
    receive(3, ABSENT, (struct group_report){.term = 6});
    (void)tick_sends(REPORTS_VALID_MS - 1);
    cr_assert_eq(node_leader(&node, ABSENT), 3);
    (void)tick_sends(1);
    cr_assert_eq(node_leader(&node, ABSENT), 0);
}

Test(site_reports, a_replica_goes_by_the_reports_only_once_it_has_lost_its_vote)
{
    node.series[0] = 3;
    receive(2, HOSTED, (struct group_report){.term = 5, .voters = 7, .series = 40});
    cr_assert(node_leader(&node, HOSTED) == 0 && node.series[0] == 3);
    receive(2, HOSTED, (struct group_report){.term = 5, .map_version = 99});
    cr_assert_eq(node_leader(&node, HOSTED), 0, "sets of another map mean nothing");
    leaders[HOSTED] = 2;
    receive(3, HOSTED, (struct group_report){.term = 6});
    cr_assert(node_leader(&node, HOSTED) == 3 && leaders[HOSTED] == 2);
}

/* ---- Cutoffs ------------------------------------------------------------------------------- */

static void cut(const char *name, uint64_t drop, int64_t cutoff_ns)
{
    cr_assert_eq(schema_map_set_database(&worker.schema, slice_from_text(name),
                                         &(struct schema_database){.drop = drop}),
                 ERR_OK);
    cr_assert_eq(schema_map_cut(&worker.schema, slice_from_text(name), 1, 2, cutoff_ns), ERR_OK);
}

static int64_t cutoff_of(const char *name)
{
    return schema_map_database(&worker.schema, slice_from_text(name))->cutoffs_ns[1];
}

/* The one worker plays the leader first, and then the node without a replica. */
Test(site_reports, cutoffs_of_an_absent_shard_are_fetched_when_their_digest_differs)
{
    struct buf *list;
    uint64_t digest;

    cut("moved", 0, 500);
    cut("recreated", 3, 600);
    digest = remote_cutoffs_digest(&worker.schema, 1);
    receive(2, ABSENT, (struct group_report){.term = 5, .cutoffs = digest});
    cr_assert_eq(frames, 0);
    receive(2, ABSENT, (struct group_report){.term = 5, .cutoffs = digest + 1});
    cr_assert(frames == 1 && sent_type == FRAME_CUTOFFS);
    list = buf_ref(sent);
    remote_cutoffs_receive_request(&worker, 2, NULL, list);
    buf_unref(list);
    cr_assert_eq(sent_type, FRAME_CUTOFFS_OK);

    cut("moved", 0, 100);
    cut("reopened", 0, 200);
    cut("recreated", 8, INT64_MIN);
    node.absent[ABSENT] = false;
    remote_cutoffs_receive(&worker, 2, NULL, sent);
    cr_assert_eq(cutoff_of("moved"), 100, "a replica goes by its log");
    node.absent[ABSENT] = true;
    remote_cutoffs_receive(&worker, 2, NULL, sent);
    cr_assert_eq(cutoff_of("moved"), 500);
    cr_assert_eq(cutoff_of("reopened"), INT64_MIN);
    cr_assert_eq(cutoff_of("recreated"), INT64_MIN);
}
