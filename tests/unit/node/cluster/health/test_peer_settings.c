/*
 * The links are mocked, and the node receives its own reports as if a peer had sent them.
 */
#include <criterion/criterion.h>

#include "client/common/protocol/level.h"
#include "node/cluster/health/peer_reports.h"
#include "node/cluster/health/peer_settings.h"

enum { HERE = 5, THERE = 2 };

static struct node node = {.server = HERE,
                           .members = {.count = 2, .list = {{.id = HERE}, {.id = THERE}}}};
static struct worker worker = {.node = &node};
static struct buf *sent;

void peer_reports_broadcast(struct worker *from, uint16_t type, uint64_t request,
                            struct buf *payload)
{
    cr_assert(from == &worker && type == FRAME_SETTINGS && request == 0 && sent == NULL);
    sent = payload;
}

/* The only node that is out of line; 0: none is. */
static uint64_t outlier(uint32_t setting)
{
    uint64_t servers[MEMBERS_MAX];
    uint32_t count = peer_settings_outliers(&node, setting, servers);

    cr_assert_leq(count, 1);
    return count == 1 ? servers[0] : 0;
}

Test(peer_settings, only_what_a_connected_peer_has_reported_is_compared)
{
    peer_settings_set_own(&node.options);
    peer_settings_tick(&worker);
    peer_settings_tick(&worker);
    node.options.access.required = true;
    node.options.prometheus.histogram_ranges[0] = 'a';
    peer_settings_set_own(&node.options);
    node.members.list[1].health.level = LEVEL;
    cr_assert_eq(outlier(SHARED_ACCESS), 0);

    peer_settings_receive(&worker, THERE, NULL, sent);
    cr_assert_eq(outlier(SHARED_ACCESS), THERE);
    cr_assert_eq(outlier(SHARED_SETTINGS - 1), HERE, "the lower ID wins a tie");
    sent->size--;
    peer_settings_receive(&worker, THERE, NULL, sent);
    cr_assert(outlier(SHARED_ACCESS) == THERE && outlier(SHARED_SETTINGS - 1) == 0);

    node.members.list[1].health.level = 0;
    cr_assert_eq(outlier(SHARED_ACCESS), 0, "it has no link");
    buf_unref(sent);
}
