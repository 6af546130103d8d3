/*
 * A node forwards a delete to its leader, over a link that delays and loses frames. The node is
 * both ends of that link. The test carries the frames, and plays the shard and its log.
 */
#include "client/common/protocol/time_limits.h"
#include "node/cluster/replica/replica_internal.h"
#include "storage/block/tombstone.h"
#include "tests/support/seed.h"
#include "tests/unit/node/cluster/routing/router_fake.h"

enum { FRAMES_MAX = 256, GROUP = 1 };

static struct replica *const leader = &replicas[GROUP];

/* ---- The link ------------------------------------------------------------------------------ */

static struct sent {
    struct frame_header header;
    struct buf *payload;
} frames[FRAMES_MAX];
static unsigned frame_count;

bool links_is_full(const struct links *links, uint64_t to)
{
    (void)links, (void)to;
    return false;
}

uint64_t links_transit_ms(const struct links *links, uint64_t to, uint64_t bytes)
{
    (void)links, (void)to, (void)bytes;
    return 0;
}

enum err links_frame(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                     struct buf *payload, bool urgent)
{
    (void)links, (void)to, (void)urgent;
    cr_assert_lt(frame_count, FRAMES_MAX);
    frames[frame_count++] = (struct sent){{.type = type, .request = request}, buf_ref(payload)};
    return ERR_OK;
}

enum err links_answer(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                      struct buf *payload, bool urgent)
{
    return links_frame(links, to, type, request, payload, urgent);
}

static struct sent take(unsigned at)
{
    struct sent frame = frames[at];

    cr_assert_lt(at, frame_count);
    frames[at] = frames[--frame_count];
    return frame;
}

static void deliver(struct sent frame)
{
    peer_dispatch(&worker, THERE, &frame.header, frame.payload);
    buf_unref(frame.payload);
}

/* ---- The leader ---------------------------------------------------------------------------- */

static struct order_request *waiting; /* For its entry to be committed. */
static struct buf *proposed;
static unsigned effects, results;
static enum err shard_says = ERR_END; /* Anything else ends a request without an entry. */
static struct answer result;

void shard_query(struct shard *shard, struct query_request *request)
{
    (void)shard;
    answer_here(&request->route);
}

void worker_pool(struct worker *of, struct pool_job *job)
{
    (void)of, (void)job;
    cr_assert_fail("a command needs no other thread");
}

static void propose(struct buf *entry)
{
    cr_assert_eq(results, 0, "it takes effect after its result");
    cr_assert(proposed == NULL && effects == 0, "it takes effect twice");
    proposed = buf_ref(entry);
}

static void execute(struct order_request *request)
{
    struct buf *entry = entry_new((struct entry_header){.kind = ENTRY_FORGET}, &request->message);

    if (shard_says != ERR_END) {
        request->route.answer.code = shard_says;
        router_answer(&worker, &request->route);
    } else {
        cr_assert_eq(replica_propose_command(leader, request, &entry), ERR_OK);
        waiting = request;
    }
    buf_unref(entry);
}

static void end_entry(bool is_committed, enum err code)
{
    struct order_request *request = waiting;

    if (request == NULL)
        return;
    if (is_committed)
        replica_note_command(leader, proposed);
    effects += is_committed;
    buf_unref(proposed);
    proposed = NULL;
    waiting = NULL;
    request->route.answer.code = code;
    router_answer(&worker, &request->route);
}

static void change_term(bool keeps_entry)
{
    leader->clock++;
    command_history_step_down(&leader->history);
    end_entry(keeps_entry, ERR_UNAVAILABLE);
}

/* ---- The sender ---------------------------------------------------------------------------- */

static void on_result(struct route *route)
{
    results++;
    result = route->answer;
    router_free_order((struct order_request *)route);
}

static void start(uint64_t server)
{
    struct order_request *request = calloc(1, sizeof *request);

    request->route = (struct route){.kind = ROUTE_ORDER, .origin = &worker, .done = on_result};
    request->frame = FRAME_DELETE;
    request->group = GROUP;
    bytes_put_u32(&request->message, 0);
    tombstone_put(&(struct tombstone){.table_key = {"\1d\1m", 4}}, &request->message);
    effects = results = 0;
    leaders[GROUP] = server;
    router_order(&worker, request);
}

static void tick(uint64_t ms)
{
    now_ms += ms;
    router_tick(&worker, now_ms);
}

static void settle(void)
{
    while (frame_count > 0 || waiting != NULL) {
        if (frame_count > 0)
            deliver(take(0));
        end_entry(true, ERR_OK);
    }
}

/* Returns the first copy that can take effect. Its sender has lost the link. */
static struct sent start_and_lose_link(void)
{
    start(THERE);
    deliver(take(0));
    cr_assert_null(waiting, "the first copy only asks for the leader's clock");
    deliver(take(0));
    cr_assert_eq(frames[0].header.type, FRAME_COMMAND);
    router_peer_down(&worker, THERE);
    cr_assert_eq(results, 0);
    return take(0);
}

static void set_up(void)
{
    leader->clock = 77;
    on_delete = execute;
    on_propose = propose;
}

static void tear_down(void)
{
    command_history_reset(&leader->history, 0);
    router_fini(&worker.router);
}

TestSuite(router_command, .init = set_up, .fini = tear_down);

static void expect_result(enum err code, enum message_reason reason, unsigned effect_count)
{
    cr_assert_eq(results, 1);
    cr_assert_eq(result.code, code, "%s", result.text);
    cr_assert_eq(result.reason, reason);
    cr_assert_eq(effects, effect_count);
    cr_assert_eq(worker.requests, 0);
}

Test(router_command, a_retry_after_a_lost_response_succeeds_and_changes_nothing)
{
    deliver(start_and_lose_link());
    settle();
    cr_assert(effects == 1 && results == 0);
    tick(TIME_LIMIT_SPREAD_MS);
    settle();
    expect_result(ERR_OK, REASON_NONE, 1);
}

Test(router_command, a_copy_that_arrives_after_the_success_of_its_retry_changes_nothing)
{
    for (uint64_t server = HERE; server <= THERE; server++) {
        struct sent late = start_and_lose_link();

        leaders[GROUP] = server;
        tick(100);
        settle();
        expect_result(ERR_OK, REASON_NONE, 1);
        deliver(late);
        settle();
        expect_result(ERR_OK, REASON_NONE, 1);
    }
}

Test(router_command, a_rejection_is_the_result_at_once_if_no_copy_is_live)
{
    shard_says = ERR_INVALID;
    start(THERE);
    settle();
    expect_result(ERR_INVALID, REASON_NONE, 0);
}

/* Neither result is in the log, so the leader would execute the live copy as a new command. */
Test(router_command, no_result_that_the_group_forgets_is_reported_while_a_copy_is_live)
{
    for (unsigned i = 0; i < 4; i++) {
        uint64_t deadline_ms = now_ms + TIME_LIMIT_REQUEST_MS;
        struct sent late = start_and_lose_link();

        shard_says = i % 2 == 0 ? ERR_INVALID : ERR_OK;
        leaders[GROUP] = i / 2 == 0 ? THERE : HERE;
        for (; now_ms < deadline_ms; settle()) {
            cr_assert_eq(results, 0, "case %u", i);
            tick(100);
        }
        shard_says = ERR_END;
        deliver(late);
        settle();
        cr_assert(results == 1 && result.code != ERR_OK && effects == 0);
    }
}

Test(router_command, a_command_without_a_response_ends_in_doubt_at_its_deadline)
{
    struct sent late = start_and_lose_link();

    tick(TIME_LIMIT_REQUEST_MS - 1);
    cr_assert_eq(results, 0);
    tick(1);
    cr_assert_not_null(strstr(result.text, COMMAND_IN_DOUBT_TEXT), "%s", result.text);
    deliver(late);
    settle();
    expect_result(ERR_TIMEOUT, REASON_IN_DOUBT, 0);
}

Test(router_command, a_leader_that_has_restarted_does_not_repeat_a_command)
{
    deliver(start_and_lose_link());
    settle();
    tick(0);
    command_history_reset(&leader->history, now_ms);
    change_term(false);
    for (; results == 0; tick(100))
        settle();
    cr_assert(result.code == ERR_TIMEOUT && effects == 1);
    cr_assert_not_null(strstr(result.text, COMMAND_IN_DOUBT_TEXT), "%s", result.text);
}

Test(router_command, a_shutdown_ends_a_command_that_waits_for_its_retry)
{
    buf_unref(start_and_lose_link().payload);
    worker.phase = WORKER_CLOSING;
    router_close(&worker);
    expect_result(ERR_TIMEOUT, REASON_IN_DOUBT, 0);
}

static void take_random_step(uint64_t *seed, bool is_frozen)
{
    uint64_t step = seed_below(seed, 40);

    if (step < 20 && frame_count > 0 && !is_frozen)
        deliver(take((unsigned)seed_below(seed, frame_count)));
    else if (step >= 20 && step < 27)
        tick(seed_below(seed, seed_below(seed, 3000)));
    else if (step >= 27 && step < 31)
        end_entry(true, ERR_OK);
    else if (step >= 31 && step < 34)
        router_peer_down(&worker, THERE);
    else if (step >= 34 && step < 37)
        change_term(seed_below(seed, 2) == 0);
    else if (step == 37)
        leaders[GROUP] = HERE + seed_below(seed, 2);
    else if (step == 38)
        shard_says = seed_below(seed, 3) == 0 ? ERR_INVALID : ERR_END;
    else if (step == 39 && waiting == NULL)
        command_history_reset(&leader->history, now_ms++);
}

/* propose() above has the assertions on when and how often it takes effect. */
Test(router_command, a_command_takes_effect_at_most_once_and_never_after_its_result)
{
    uint64_t seed = seed_of_run("router command");
    unsigned successes = 0;

    for (int round = 0; round < 3000; round++) {
        uint64_t steps_to_freeze = seed_below(&seed, 100);

        shard_says = ERR_END;
        start(HERE + seed_below(&seed, 2));
        for (uint64_t step = 0; results == 0; step++)
            take_random_step(&seed, step >= steps_to_freeze);
        shard_says = ERR_END;
        settle();
        cr_assert(results == 1 && worker.requests == 0);
        if (result.reason != REASON_IN_DOUBT && result.reason != REASON_UNTRACEABLE)
            cr_assert_eq(effects, result.code == ERR_OK, "round %d: %s, %s", round,
                         err_name(result.code), result.text);
        successes += result.code == ERR_OK;
    }
    cr_assert_gt(successes, 1000);
}
