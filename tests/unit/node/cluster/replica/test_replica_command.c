/*
 * Which copies of a command a leader lets into its log. The group is mocked.
 */
#include <criterion/criterion.h>
#include <string.h>

#include "client/common/protocol/level.h"
#include "client/common/protocol/message.h"
#include "client/common/protocol/time_limits.h"
#include "node/cluster/replica/replica_internal.h"
#include "tests/unit/node/cluster/replica/group_fake.h"

enum { CLOCK = 77, ID = 4711 };

static void step_down(void *machine)
{
    (void)machine;
}

static _Atomic uint64_t leaders[1];
static _Atomic bool takes_writes[1];
static struct node node = {
    .server = 1, .level = LEVEL, .leaders = leaders, .takes_writes = takes_writes};
static struct worker worker = {.node = &node};
static const struct replica_ops ops = {.step_down = step_down};
static struct replica replica = {
    .worker = &worker, .ops = &ops, .clock = CLOCK, .phase = REPLICA_RUNNING};
static struct order_request request;
static bool has_ended;

static void set_up(void)
{
    state = (struct group_state){.server = 1, .leader = 1, .leading = true, .ready = true};
}

static void tear_down(void)
{
    command_history_reset(&replica.history, 0);
    while (last_index > 0)
        buf_unref(entries[--last_index]);
}

TestSuite(replica_command, .init = set_up, .fini = tear_down);

static void on_done(struct route *route)
{
    (void)route;
    has_ended = true;
}

static void receive(uint16_t frame)
{
    request = (struct order_request){.route.done = on_done,
                                     .frame = frame,
                                     .clock = CLOCK,
                                     .command = {.id = ID, .deadline_ms = now_ms + 1000}};
    has_ended = false;
}

static bool admit(void)
{
    bool is_admitted = replica_admit_command(&replica, &request);

    cr_assert_neq(is_admitted, has_ended);
    return is_admitted;
}

static enum err propose(void)
{
    struct buf *entry = entry_new((struct entry_header){.kind = ENTRY_FORGET},
                                  &(struct bytes){.data = &(uint8_t){0}, .size = 1});
    enum err err = replica_propose_command(&replica, &request, &entry);

    buf_unref(entry);
    return err;
}

static void propose_first_copy(uint16_t frame)
{
    receive(frame);
    cr_assert(admit());
    cr_assert_eq(propose(), ERR_OK, "%s", err_detail());
    cr_assert(request.wait_index == last_index && request.is_remembered);
}

static void apply(void)
{
    replica_note_command(&replica, entries[last_index - 1]);
    now_ms += TIME_LIMIT_SPREAD_MS;
}

static void expect_end(enum err code, enum message_reason reason)
{
    cr_assert_not(admit());
    cr_assert_eq(request.route.answer.code, code, "%s", request.route.answer.text);
    cr_assert_eq(request.route.answer.reason, reason);
}

Test(replica_command, a_second_copy_waits_for_the_first_and_then_shares_its_success)
{
    struct entry_header header;

    propose_first_copy(FRAME_DELETE);
    cr_assert_eq(entry_check(entries[0]->bytes, entries[0]->size, &header), ERR_OK);
    cr_assert_eq(header.tag, ID);
    receive(FRAME_DELETE);
    expect_end(ERR_BUSY, REASON_NONE);
    apply();
    receive(FRAME_DELETE);
    expect_end(ERR_OK, REASON_NONE);
    cr_assert(request.is_remembered && last_index == 1);
}

Test(replica_command, a_second_copy_that_needs_a_response_is_admitted_but_not_proposed)
{
    propose_first_copy(FRAME_CONFIG);
    apply();
    receive(FRAME_CONFIG);
    cr_assert(admit() && request.is_remembered);
    cr_assert_eq(propose(), ERR_INVALID);
    cr_assert_eq(last_index, 1);
}

Test(replica_command, a_copy_that_is_overtaken_after_its_admission_is_not_proposed)
{
    struct order_request slow;

    receive(FRAME_DELETE);
    cr_assert(admit());
    slow = request;
    propose_first_copy(FRAME_DELETE);
    request = slow;
    cr_assert_eq(propose(), ERR_BUSY);
    cr_assert_eq(last_index, 1);
}

Test(replica_command, a_command_whose_entry_was_rejected_is_executed_again)
{
    propose_first_copy(FRAME_DATABASE);
    replica.entry_is_void = true;
    apply();
    propose_first_copy(FRAME_DATABASE);
    apply();
    receive(FRAME_DATABASE);
    expect_end(ERR_OK, REASON_NONE);
}

Test(replica_command, a_late_copy_is_refused_with_a_reading_of_the_clock)
{
    receive(FRAME_DELETE);
    now_ms = request.command.deadline_ms - 1;
    cr_assert(admit());
    now_ms++;
    cr_assert_eq(propose(), ERR_BUSY);
    expect_end(ERR_BUSY, REASON_DEADLINE);
    cr_assert(request.route.answer.about == CLOCK && request.route.answer.leader_ms == now_ms);
    cr_assert_eq(last_index, 0);
}

Test(replica_command, a_copy_for_an_earlier_term_is_late_and_a_lost_entry_is_proposed_again)
{
    propose_first_copy(FRAME_DELETE);
    replica_leader_changed(&replica, false);
    receive(FRAME_DELETE);
    expect_end(ERR_BUSY, REASON_DEADLINE);
    receive(FRAME_DELETE);
    request.clock = replica.clock;
    cr_assert(admit());
    cr_assert_eq(propose(), ERR_OK);
}

Test(replica_command, a_leader_refuses_what_was_first_sent_before_it_started)
{
    command_history_reset(&replica.history, now_ms);
    receive(FRAME_DELETE);
    request.command.since_ms = now_ms++;
    expect_end(ERR_BUSY, REASON_NONE);
    has_ended = false;
    request.command.is_in_doubt = true;
    expect_end(ERR_TIMEOUT, REASON_UNTRACEABLE);
    cr_assert_not_null(strstr(request.route.answer.text, COMMAND_IN_DOUBT_TEXT));
}

Test(replica_command, a_follower_admits_nothing)
{
    state = (struct group_state){.server = 1, .leader = 2};
    leaders[0] = 2;
    receive(FRAME_DELETE);
    expect_end(ERR_NOT_LEADER, REASON_NONE);
}
