/* Which nodes count as responding to a probe. The links are mocked. */
#include <criterion/criterion.h>

#include "client/common/protocol/level.h"
#include "node/cluster/health/peer_probe.h"
#include "node/cluster/membership/site_edit.h"

static struct node node = {.server = 1};
static struct worker worker = {.node = &node};
static struct site_map map;
static uint64_t now_ms = 5000;
static uint32_t probed; /* A bit for each id. */
static struct buf *response;

uint64_t worker_now_ms(void)
{
    return now_ms;
}

enum err links_frame(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                     struct buf *payload, bool urgent)
{
    (void)links, (void)request, (void)payload, (void)urgent;
    cr_assert_eq(type, FRAME_PROBE);
    probed |= 1u << to;
    return ERR_OK;
}

enum err links_answer(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                      struct buf *payload, bool urgent)
{
    (void)links, (void)to, (void)request, (void)urgent;
    cr_assert_eq(type, FRAME_PROBE_OK);
    response = buf_ref(payload);
    return ERR_OK;
}

Test(peer_probe, only_responses_after_the_start_count)
{
    struct planner_facts facts = {.down = site_bit(3)};
    const struct frame_header header = {0};

    node.options.node.id = 1;
    node.options.cluster.shards = 1;
    node.options.cluster.node_count = 4;
    for (uint16_t i = 0; i < 4; i++)
        node.options.cluster.nodes[i] = (struct options_node){i + 1u, "edge", 1, 2, 10u + i};
    members_init(&node.members, &node.options);
    members_map(&node.members, &map);
    node.members.list[1].health.level = node.members.list[3].health.level = LEVEL;
    node.members.list[2].health.level = LEVEL;

    peer_probe_receive_request(&worker, 2, &header, NULL);
    peer_probe_receive(&worker, 2, &header, response);
    reports_put_node(&node.reports, &(struct node_report){.id = 3, .at_ms = now_ms++});
    cr_assert_not(peer_probe_all(&worker, &map, now_ms, &facts));
    cr_assert_eq(probed, 1u << 2 | 1u << 3, "node 4 is down");
    peer_probe_receive(&worker, 2, &header, response);
    cr_assert_not(peer_probe_all(&worker, &map, now_ms, &facts));
    reports_put_node(&node.reports, &(struct node_report){.id = 3, .at_ms = now_ms});
    peer_probe_receive(&worker, 3, &header, response);
    cr_assert(peer_probe_all(&worker, &map, now_ms, &facts));
    cr_assert_eq(facts.addresses[0], site_edit_address(&map.nodes[0]));
    cr_assert_eq(facts.addresses[1], facts.addresses[0], "the response was this node's own");

    node.members.list[2].health.level = 0;
    cr_assert_not(peer_probe_all(&worker, &map, now_ms, &facts), "it reports, but has no link");
    now_ms += REPORTS_VALID_MS;
    cr_assert(peer_probe_all(&worker, &map, now_ms - REPORTS_VALID_MS, &facts));
    cr_assert_eq(facts.down, site_bit(2) | site_bit(3));
    buf_unref(response);
}
