/*
 * Two fake sessions. A call goes to the one that the test chooses, unless it is rerouted.
 */
#include "client/lib/continuity.h"

#include <criterion/criterion.h>

#include "client/lib/io.h"

struct session {
    bool is_ready;
    uint64_t ready_ns;
    uint32_t site_id;
};

static struct session a, b;
static struct io io = {.sessions = {&a, &b}, .session_count = 2};
static struct continuity continuity;
static struct session *used;

bool session_is_ready(const struct session *session)
{
    return session->is_ready;
}

uint64_t session_ready_ns(const struct session *session)
{
    return session->ready_ns;
}

uint32_t session_site_id(const struct session *session)
{
    return session->site_id;
}

void session_close(struct session *session, const char *why)
{
    (void)why;
    session->is_ready = false;
}

static void reconnect(struct session *session, uint32_t site_id)
{
    *session = (struct session){true, ++io.now_ns, site_id};
}

static enum err route(struct session *chosen)
{
    io.now_ns++;
    used = chosen;
    return continuity_route(&continuity, &io, &used);
}

static enum err call(struct session *chosen)
{
    enum err err = route(chosen);

    continuity_conclude(&continuity, used, err);
    return err;
}

Test(continuity, an_old_connection_vouches_for_a_new_one)
{
    reconnect(&a, 7);
    cr_assert_eq(call(&a), ERR_OK);
    reconnect(&b, 7);
    cr_assert_eq(call(&b), ERR_OK);
    cr_assert_eq(used, &a);
    a.is_ready = false;
    cr_assert_eq(call(&b), ERR_OK);
    cr_assert_eq(used, &b);
}

Test(continuity, a_connection_that_does_not_respond_vouches_for_nothing)
{
    reconnect(&a, 7);
    cr_assert_eq(call(&a), ERR_OK);
    reconnect(&b, 7);
    cr_assert_eq(route(&b), ERR_OK);
    a.is_ready = false;
    cr_assert_eq(call(&b), ERR_UNAVAILABLE);
    cr_assert(continuity.is_broken);
    cr_assert_eq(call(&b), ERR_UNAVAILABLE);
    continuity_restart(&continuity);
    cr_assert_eq(call(&b), ERR_OK);
}

Test(continuity, a_reader_is_not_stuck_with_a_node_that_times_out)
{
    reconnect(&a, 7);
    cr_assert_eq(call(&a), ERR_OK);
    reconnect(&b, 7);
    cr_assert_eq(route(&b), ERR_OK);
    continuity_conclude(&continuity, used, ERR_TIMEOUT);
    cr_assert_eq(call(&b), ERR_UNAVAILABLE);
    cr_assert(continuity.is_broken);
}

Test(continuity, another_site_is_refused_even_if_a_rollback_is_allowed)
{
    continuity.allows_rollback = true;
    reconnect(&a, 7);
    cr_assert_eq(call(&a), ERR_OK);
    reconnect(&a, 7);
    cr_assert_eq(call(&a), ERR_OK);
    reconnect(&a, 0);
    cr_assert_eq(route(&a), ERR_OK);
    cr_assert_null(used, "the node has to tell its site first");
    cr_assert_not(a.is_ready);
    reconnect(&a, 8);
    cr_assert_eq(call(&a), ERR_SEQUENCE);
}
