#include "node/cluster/routing/old_leader.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/common/protocol/level.h"
#include "node/cluster/routing/router.h"

static _Atomic uint64_t leaders[1] = {2};
static struct node node = {.server = 1, .level = LEVEL_OLDEST - 1, .groups = 1, .leaders = leaders};
static struct worker worker = {.node = &node, .access_current = true};
static enum err leader_says;
static unsigned requests;
static uint64_t now_ms;

void router_order(struct worker *from, struct order_request *request)
{
    (void)from;
    cr_assert_eq(request->frame, FRAME_FINALIZE);
    requests++;
    request->route.answer.code = leader_says;
    request->route.done(&request->route);
}

void router_free_order(struct order_request *request)
{
    free(request);
}

static bool is_drained_after(enum err response)
{
    leader_says = response;
    old_leader_tick(&worker, now_ms += 1000);
    old_leader_tick(&worker, now_ms); /* It is too early for another request. */
    return node_leaves(&node);
}

Test(old_leader, a_follower_counts_as_drained_while_its_leader_refuses_to_finalize)
{
    cr_assert_not(is_drained_after(ERR_UNAVAILABLE));
    cr_assert(is_drained_after(ERR_VERSION));
    node.level = LEVEL_OLDEST;
    cr_assert_not(is_drained_after(ERR_VERSION));
    cr_assert_eq(requests, 2);
}

Test(old_leader, a_node_that_comes_to_lead_raises_the_level_itself)
{
    cr_assert(is_drained_after(ERR_VERSION));
    leaders[META_GROUP] = node.server;
    cr_assert_not(is_drained_after(ERR_VERSION));
    cr_assert_eq(requests, 1);
}
