/*
 * The reports that fill the health records. The links are mocked, and the node receives its own
 * reports as if a peer had sent them.
 */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/common/protocol/level.h"
#include "node/cluster/health/peer_reports.h"
#include "node/worker/memory.h"
#include "node/worker/names_budget.h"
#include "tests/support/partial_site.h"

enum { HERE = 1, THERE = 2, THIRD = 3, NOBODY = 9, PEERS = 2, LIMIT = 256 << 20, REPORT_SIZE = 28 };

static struct worker worker;
static struct node node = {
    .server = HERE,
    .members = {.count = 3, .list = {{.id = HERE}, {.id = THERE}, {.id = THIRD}}},
    .shards = 3,
    .groups = 4,
    .workers = &worker};
static struct peer_health *const own = &node.members.list[0].health;
static struct peer_health *const there = &node.members.list[1].health;
static struct buf *sent;
static uint16_t sent_type;
static unsigned frames;
static uint32_t peer_level = LEVEL;
static bool has_third = true; /* That node is connected. */
static uint64_t now_ms = 100000;

uint64_t worker_now_ms(void)
{
    return now_ms;
}

void worker_call(struct worker *from, struct worker *to, mail_run run, void *arg)
{
    (void)from;
    run(to, arg);
}

uint32_t links_level(const struct links *links, uint64_t server)
{
    (void)links;
    return server == THERE || has_third ? peer_level : 0;
}

bool links_is_up(const struct links *links, uint64_t server)
{
    return links_level(links, server) != 0;
}

enum err links_frame(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                     struct buf *payload, bool urgent)
{
    (void)links;
    (void)request;
    cr_assert(urgent);
    cr_assert_neq(to, HERE);
    frames++;
    buf_unref(sent);
    sent = buf_ref(payload);
    sent_type = type;
    return to == THIRD ? ERR_OK : err_set(ERR_BUSY, "the queue is full");
}

static void set_up(void)
{
    worker.node = &node;
    node.options.memory.limit = LIMIT;
    node.options.limits.connections = 10000;
    memory_open(LIMIT);
}

static void tear_down(void)
{
    buf_unref(sent);
}

TestSuite(peer_reports, .init = set_up, .fini = tear_down);

/* ---- Memory -------------------------------------------------------------------------------- */

static uint64_t receive_limit(uint64_t server, uint64_t limit, size_t size)
{
    struct bytes bytes = {0};
    struct buf *buf;

    bytes_put_u64(&bytes, limit);
    while (bytes.size < size)
        bytes_put_u8(&bytes, 0);
    bytes.size = size;
    buf = buf_from(&bytes);
    peer_reports_receive_memory(&worker, server, NULL, buf);
    buf_unref(buf);
    bytes_fini(&bytes);
    return memory_site_limit();
}

static void expect_sent(const char *path)
{
    uint8_t *golden;
    size_t size;

    cr_assert_eq(disk_read_all(disk_system(), path, 64, &golden, &size), ERR_OK);
    cr_assert_eq(sent_type, 53);
    cr_assert_eq(sent->size, size);
    cr_assert_arr_eq(sent->bytes, golden, size);
    free(golden);
}

Test(peer_reports, the_lowest_valid_memory_limit_counts)
{
    for (size_t size = 0; size <= REPORT_SIZE + 1; size++)
        cr_assert(size == REPORT_SIZE || receive_limit(THERE, LIMIT / 2, size) == LIMIT);
    cr_assert_eq(receive_limit(THERE, 1, REPORT_SIZE), LIMIT);
    cr_assert_eq(receive_limit(NOBODY, LIMIT / 2, REPORT_SIZE), LIMIT);
    cr_assert_eq(receive_limit(THERE, LIMIT / 2, REPORT_SIZE), LIMIT / 2);
    cr_assert_eq(receive_limit(THIRD, LIMIT, REPORT_SIZE), LIMIT / 2);
    cr_assert_eq(receive_limit(THERE, UINT64_MAX, REPORT_SIZE), LIMIT);
}

Test(peer_reports, connections_lower_the_budgets_of_the_site_but_not_its_limit)
{
    uint64_t available = budget_available(&node.options, 9000);

    cr_assert_lt(available, LIMIT);
    has_third = false;
    node.connections = 9000;
    peer_reports_tick(&worker, now_ms, false);
    cr_assert_eq(memory_available(), available);
    cr_assert_eq(memory_budget(BUDGET_INGEST), budget_bytes(LIMIT, BUDGET_INGEST));
    cr_assert_lt(memory_budget(BUDGET_HEADS), budget_bytes(LIMIT, BUDGET_HEADS));
    expect_sent(GOLDEN_DIR "/memory_v3.bin");
    peer_reports_receive_memory(&worker, THERE, NULL, sent);
    peer_reports_tick(&worker, now_ms, false);
    cr_assert_eq(frames, 1, "nothing has changed, and the third node has no link");

    node.connections = 0;
    peer_reports_tick(&worker, now_ms, false);
    cr_assert_eq(memory_available(), LIMIT);
    cr_assert_eq(memory_site_available(), available);
    cr_assert_eq(memory_site_limit(), LIMIT);
    cr_assert_eq(there->connections, 9000);
    peer_reports_receive_memory(&worker, THERE, NULL, sent);
    cr_assert_eq(memory_site_available(), LIMIT);
}

Test(peer_reports, an_arbiter_or_a_dead_node_does_not_lower_the_memory_limit)
{
    partial_site(&node, 3, 7);
    partial_map.nodes[THERE - 1].arbiter = true;
    partial_site_apply(&node);
    cr_assert_eq(receive_limit(THERE, LIMIT / 4, REPORT_SIZE), LIMIT);
    cr_assert_eq(receive_limit(THIRD, LIMIT / 2, REPORT_SIZE), LIMIT / 2);
    for (int dead = 1; dead >= 0; dead--) {
        partial_map.nodes[THIRD - 1].dead = dead;
        partial_site_apply(&node);
        peer_reports_tick(&worker, now_ms, false);
        cr_assert_eq(memory_site_limit(), dead ? LIMIT : LIMIT / 2);
    }
}

static uint32_t shares(void)
{
    partial_site_apply(&node);
    peer_reports_tick(&worker, now_ms, false);
    return node_shares(&node);
}

Test(peer_reports, budgets_are_divided_by_the_most_replicas_that_any_node_has_or_is_to_get)
{
    cr_assert_eq(node_shares(&node), node.shards);
    partial_site(&node, 3, 7);
    for (uint32_t shard = 0; shard < node.shards; shard++)
        partial_map.groups[group_of_shard(shard)] =
            (struct site_group){.target = site_bit(shard), .voters = site_bit(shard)};
    cr_assert_eq(shares(), 1);
    partial_map.groups[group_of_shard(0)].target = site_bit(2);
    cr_assert_eq(shares(), 2);
    partial_map.nodes[2].arbiter = true;
    cr_assert_eq(shares(), 1);
}

Test(peer_reports, names_cost_what_they_do_on_the_node_with_the_most_workers)
{
    const struct field_totals names = {.tables = 1, .fields = 1, .key_bytes = 5, .name_bytes = 1};
    uint64_t with_many;

    node.worker_count = 8;
    with_many = names_budget_cost(&node, &names);
    peer_reports_link_up(&worker, THERE);
    node.worker_count = 1;
    cr_assert_lt(names_budget_cost(&node, &names), with_many);
    peer_reports_receive_memory(&worker, THERE, NULL, sent);
    cr_assert_eq(names_budget_cost(&node, &names), with_many);
}

/* ---- Replicas ------------------------------------------------------------------------------ */

static void tick(void)
{
    now_ms += 500;
    peer_reports_tick(&worker, now_ms, false);
}

static void receive(uint64_t from)
{
    cr_assert_eq(sent_type, FRAME_DAMAGED);
    peer_reports_receive_replicas(&worker, from, NULL, sent);
}

Test(peer_reports, records_the_level_of_a_peer_while_it_is_connected)
{
    tick();
    cr_assert_eq(there->level, LEVEL);
    peer_level = 0;
    tick();
    cr_assert_eq(there->level, 0);
}

Test(peer_reports, reports_while_there_are_problems_and_once_afterward)
{
    tick();
    cr_assert_eq(frames, 0);
    own->corrupt[3] = true;
    tick();
    cr_assert_eq(frames, PEERS, "a failure to reach one peer does not affect the others");
    peer_reports_tick(&worker, now_ms + 499, false);
    cr_assert_eq(frames, PEERS);
    peer_reports_tick(&worker, now_ms, true);
    cr_assert_eq(frames, 2 * PEERS);
    own->corrupt[3] = false;
    tick();
    tick();
    cr_assert_eq(frames, 3 * PEERS);
    own->seal_request[0] = 7;
    tick();
    cr_assert_eq(frames, 4 * PEERS);
    worker.number = 1; /* Worker 0 reports for all. */
    tick();
    cr_assert_eq(frames, 4 * PEERS);
}

Test(peer_reports, a_report_counts_until_it_expires_or_is_replaced)
{
    own->corrupt[1] = own->corrupt[3] = true;
    own->seal_request[0] = 5;
    own->seal_request[3] = 6;
    tick();
    receive(THERE);
    for (uint32_t group = 0; group < node.groups; group++) {
        cr_assert_eq(peer_health_is_corrupt(there, group, now_ms + 1999), own->corrupt[group]);
        cr_assert_eq(peer_health_seal_request(there, group, now_ms + 1999),
                     own->seal_request[group]);
        cr_assert_not(peer_health_is_corrupt(there, group, now_ms + 2000));
        cr_assert_eq(peer_health_seal_request(there, group, now_ms + 2000), 0);
    }
    cr_assert(peer_health_is_corrupt(there, 1, now_ms - 1), "another worker's clock may lag");
    cr_assert_not(peer_health_is_corrupt(members_health(&node.members, THIRD), 1, now_ms));
    own->corrupt[1] = own->corrupt[3] = false;
    own->seal_request[0] = own->seal_request[3] = 0;
    tick();
    receive(THERE);
    cr_assert_not(peer_health_is_corrupt(there, 1, now_ms));
    cr_assert_eq(peer_health_seal_request(there, 3, now_ms), 0);
}

Test(peer_reports, a_drained_node_or_one_whose_seals_fail_declines_to_lead)
{
    node.seals_fail[2] = true;
    tick();
    receive(THERE);
    cr_assert_eq(there->seal_request[1], 0);
    cr_assert_eq(there->seal_request[2], PEER_HEALTH_DECLINES);
    node.draining = true;
    own->seal_request[3] = 6;
    tick();
    receive(THERE);
    cr_assert_eq(there->seal_request[1], PEER_HEALTH_DECLINES);
    cr_assert_eq(there->seal_request[3], 6, "a real request takes precedence");
}

Test(peer_reports, ignores_unknown_senders_and_malformed_reports)
{
    own->corrupt[1] = true;
    tick();
    receive(NOBODY);
    for (uint32_t slot = 0; slot < node.members.count; slot++)
        cr_assert_eq(node.members.list[slot].health.reported_ms, 0);
    receive(THERE);
    sent->size = 3;
    receive(THERE);
    cr_assert(peer_health_is_corrupt(there, 1, now_ms));
}
