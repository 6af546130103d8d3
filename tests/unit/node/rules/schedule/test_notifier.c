/* The confirmations before a request. The test plays the meta group and the receiver. */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <unistd.h>

#include "client/common/protocol/frame.h"
#include "node/cluster/routing/router.h"
#include "node/rules/evaluate/rule_file.h"
#include "node/rules/evaluate/rule_state.h"
#include "node/rules/schedule/notifier.h"
#include "node/worker/worker.h"

static struct node node = {.options.alertmanager.timeout_ms = 9};
static struct worker worker = {.node = &node};
static struct rule_table table = {.resend_ms = 1000, .bytes_max = 1000};
static struct notifier *notifiers[RULE_RECEIVERS_MAX];
static struct order_request *confirmation; /* In flight. */
static int listener, connection = -1;

/* ---- What the notifier calls --------------------------------------------------------------- */

void router_order(struct worker *from, struct order_request *request)
{
    (void)from;
    cr_assert(request->frame == FRAME_RULES && request->group == 0 && request->local_only);
    confirmation = request;
}

/* ---- What the test does -------------------------------------------------------------------- */

static void listen_for_requests(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;

    listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    cr_assert(bind(listener, (struct sockaddr *)&address, size) == 0 && listen(listener, 8) == 0 &&
              getsockname(listener, (struct sockaddr *)&address, &size) == 0);
    (void)snprintf(node.options.alertmanager.urls, sizeof node.options.alertmanager.urls,
                   "http://127.0.0.1:%u", ntohs(address.sin_port));
}

static void fire_an_alert(void)
{
    static const struct options_rules options = {.database = "default", .interval_ms = 1000};
    struct rule_set *set;
    uint32_t count = 0;

    listen_for_requests();
    cr_assert_eq(uv_loop_init(&worker.loop), 0);
    cr_assert_eq(rule_set_new(&options, &set), ERR_OK);
    cr_assert_eq(
        rule_file_read(set, "r.yml",
                       slice_from_text("groups: [{name: a, rules: [{alert: A, expr: up}]}]")),
        ERR_OK);
    cr_assert(rule_table_use(&table, set));
    rule_set_unref(set);
    rule_state_put(&table.rules[0].state,
                   &(struct rule_alert){.ms = {[RULE_ACTIVE] = 1, [RULE_FIRED] = 1}});
    table.rules[0].unsent = 1;
    cr_assert_eq(notifier_open(&node.options.alertmanager, &worker, &table, notifiers, &count),
                 ERR_OK);
}

static void release(void)
{
    notifier_free(notifiers[0]);
    rule_table_fini(&table);
    cr_assert_eq(uv_loop_close(&worker.loop), 0);
    (void)close(listener);
}

static void confirm(enum err outcome)
{
    struct order_request *request = confirmation;

    cr_assert_not_null(request);
    confirmation = NULL;
    request->route.answer.code = outcome;
    request->route.done(&request->route);
}

static bool has_received(void)
{
    char byte;

    if (connection < 0)
        connection = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
    return connection >= 0 && recv(connection, &byte, 1, MSG_PEEK) == 1;
}

/* Run until the request has arrived or ended. Every further confirmation fails. Returns whether it
 * has arrived. It never gets a response. */
static bool arrives(void)
{
    bool has_arrived;

    while (!has_received() && !notifier_is_idle(notifiers[0])) {
        (void)uv_run(&worker.loop, UV_RUN_NOWAIT);
        if (confirmation != NULL)
            confirm(ERR_NOT_LEADER);
    }
    notifier_tick(notifiers[0], false, 0);
    (void)uv_run(&worker.loop, UV_RUN_DEFAULT);
    has_arrived = has_received();
    if (connection >= 0)
        (void)close(connection);
    connection = -1;
    cr_assert(notifier_is_idle(notifiers[0]) && worker.closing == 0);
    cr_assert(notifier_status(notifiers[0])->failures == 0 && table.rules[0].unsent == 1);
    return has_arrived;
}

static bool sends(enum err confirmed, uint32_t election_ms)
{
    node.options.raft.election_ms = election_ms;
    notifier_tick(notifiers[0], true, 0);
    cr_assert(!has_received() && connection < 0);
    confirm(confirmed);
    return arrives();
}

TestSuite(notifier, .init = fire_an_alert, .fini = release);

Test(notifier, sends_only_after_a_recent_confirmation)
{
    cr_assert_not(sends(ERR_UNAVAILABLE, UINT32_MAX));
    cr_assert_not(sends(ERR_NOT_LEADER, UINT32_MAX));
    cr_assert_not(sends(ERR_OK, 0), "a successor may have been elected since");
    cr_assert(sends(ERR_OK, UINT32_MAX));
}

Test(notifier, a_slow_connection_needs_another_confirmation)
{
    struct sockaddr_in address;
    socklen_t size = sizeof address;
    int other = socket(AF_INET, SOCK_STREAM, 0);

    /* While the listener's queue is full, the request's connection has to wait. */
    cr_assert(listen(listener, 0) == 0 &&
              getsockname(listener, (struct sockaddr *)&address, &size) == 0 &&
              connect(other, (struct sockaddr *)&address, size) == 0);
    node.options.raft.election_ms = UINT32_MAX;
    notifier_tick(notifiers[0], true, 0);
    confirm(ERR_OK);
    node.options.raft.election_ms = 0;
    (void)close(accept(listener, NULL, NULL));
    (void)close(other);
    while (confirmation == NULL && !notifier_is_idle(notifiers[0]))
        (void)uv_run(&worker.loop, UV_RUN_ONCE);
    cr_assert_not(has_received());
    node.options.raft.election_ms = UINT32_MAX;
    confirm(ERR_OK);
    cr_assert(arrives());
}
