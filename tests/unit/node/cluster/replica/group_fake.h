/*
 * group_fake.h - a mock Raft group, clock and router for tests of a replica or its state machine.
 *
 * The group reports `state`, and records the calls that it gets. Nothing is committed unless the
 * test applies it. Each test is a process of its own, so it starts with these initial values.
 */
#ifndef TESTS_UNIT_NODE_CLUSTER_REPLICA_GROUP_FAKE_H
#define TESTS_UNIT_NODE_CLUSTER_REPLICA_GROUP_FAKE_H

#include <criterion/criterion.h>

#include "node/cluster/replica/replica_internal.h"
#include "replication/raft/group_announce.h"
#include "replication/raft/group_disk.h"
#include "replication/raft/group_paced.h"

enum { LOG_MAX = 4096 };

static uint64_t now_ms = 100000;
static struct group_state state;
static bool moving;
static enum err propose_says, read_says, transfer_says;
static struct buf *entries[LOG_MAX]; /* Of the log, from index 1; NULL: a barrier. */
static uint64_t last_index;
static void (*meanwhile)(void); /* Called once, while an entry is proposed. */
static uint64_t read_token;     /* Of the last group_read(). */
static uint64_t moved_to;       /* Of the last group_transfer(). */
static unsigned transfers;
static uint64_t announced_to; /* Of the last group_announce_commit(). */

uint64_t worker_now_ms(void)
{
    return now_ms;
}

void group_state(const struct group *group, struct group_state *ret_state)
{
    (void)group;
    *ret_state = state;
}

uint64_t group_leader(const struct group *group)
{
    (void)group;
    return state.leader;
}

bool group_is_ready(const struct group *group)
{
    (void)group;
    return state.ready;
}

void group_announce_commit(struct group *group, uint64_t server)
{
    (void)group;
    announced_to = server;
}

bool group_is_moving(const struct group *group)
{
    (void)group;
    return moving;
}

enum err group_propose(struct group *group, struct buf *const *payloads, uint32_t count,
                       uint64_t *ret_first_index)
{
    (void)group;
    cr_assert_eq(count, 1);
    if (propose_says != ERR_OK)
        return err_set(propose_says, "told to");
    cr_assert_lt(last_index, LOG_MAX);
    entries[last_index++] = buf_ref(payloads[0]);
    *ret_first_index = last_index;
    if (meanwhile != NULL) {
        void (*call)(void) = meanwhile;

        meanwhile = NULL;
        call();
    }
    return ERR_OK;
}

enum err group_read(struct group *group, uint64_t token)
{
    (void)group;
    read_token = token;
    return read_says == ERR_OK ? ERR_OK : err_set(read_says, "told to");
}

enum err group_transfer(struct group *group, uint64_t to)
{
    (void)group;
    moved_to = to;
    transfers++;
    return transfer_says;
}

void group_hurry_transfer(struct group *group)
{
    (void)group;
}

static unsigned resignations; /* Calls of group_resign(). */

void group_resign(struct group *group)
{
    (void)group;
    resignations++;
}

static bool is_paced;
static unsigned log_checks; /* Calls of group_needs_log(). */

void group_set_paced(struct group *group, bool paced)
{
    (void)group;
    is_paced = paced;
}

bool group_needs_log(struct group *group)
{
    (void)group;
    log_checks++;
    return false;
}

void group_set_shy(struct group *group, bool shy)
{
    (void)group;
    (void)shy;
}

void router_answer(struct worker *worker, struct route *route)
{
    (void)worker;
    route->done(route);
}

void router_fail(struct worker *worker, struct route *route, enum err code, uint32_t retry_ms)
{
    route->answer.code = code;
    route->answer.retry_ms = retry_ms;
    (void)snprintf(route->answer.text, sizeof route->answer.text, "%s", err_detail());
    router_answer(worker, route);
}

#endif
