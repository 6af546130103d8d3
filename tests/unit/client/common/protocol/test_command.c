/*
 * Which requests are commands, and what the frame of a copy tells its receiver.
 */
#include <criterion/criterion.h>

#include "client/common/protocol/access.h"
#include "client/common/protocol/ca_wire.h"
#include "client/common/protocol/command.h"
#include "client/common/protocol/config_wire.h"
#include "client/common/protocol/frame.h"
#include "client/common/protocol/invitation.h"
#include "client/common/protocol/message.h"
#include "client/common/protocol/registry_wire.h"
#include "client/common/protocol/time_limits.h"
#include "storage/block/mark_request.h"
#include "tests/support/seed.h"

enum { CLOCK = 77, READING_MS = 900000, HEARD_MS = 50000, HEADER_SIZE = 35, FLAGS_AT = 32 };

static const struct write_deadline reading = {{CLOCK, READING_MS}, HEARD_MS};
static struct bytes out;
static struct command_frame frame;

static void free_frame(void)
{
    bytes_fini(&out);
}

TestSuite(command, .fini = free_frame);

/* ---- Kinds --------------------------------------------------------------------------------- */

Test(command, only_requests_that_change_state_are_commands)
{
    static const struct {
        uint16_t type;
        char op;
        enum command_kind kind;
    } cases[] = {
        {FRAME_WRITE, 0, COMMAND_NONE},
        {FRAME_QUERY, 0, COMMAND_NONE},
        {FRAME_DECLARE, 0, COMMAND_NONE},
        {FRAME_COMMAND, 0, COMMAND_NONE},
        {FRAME_DELETE, 0, COMMAND_ONCE},
        {FRAME_FORGET, 0, COMMAND_ONCE},
        {FRAME_CHANGE, 0, COMMAND_ONCE},
        {FRAME_ROLLUP, 0, COMMAND_ONCE},
        {FRAME_FINALIZE, 0, COMMAND_IDEMPOTENT},
        {FRAME_JOIN, 0, COMMAND_IDEMPOTENT},
        {FRAME_DATABASE, DATABASE_LIST, COMMAND_NONE},
        {FRAME_DATABASE, DATABASE_CREATE, COMMAND_ONCE},
        {FRAME_DATABASE, DATABASE_ALTER, COMMAND_ONCE},
        {FRAME_DATABASE, DATABASE_DROP, COMMAND_ONCE},
        {FRAME_ACCESS, ACCESS_PAGE, COMMAND_NONE},
        {FRAME_ACCESS, ACCESS_SET, COMMAND_ONCE},
        {FRAME_ACCESS, ACCESS_DROP_TOKEN, COMMAND_ONCE},
        {FRAME_CONFIG, CONFIG_READ, COMMAND_NONE},
        {FRAME_CONFIG, CONFIG_CHANGE, COMMAND_ONCE},
        {FRAME_CONFIG, CONFIG_BACKUP, COMMAND_IDEMPOTENT},
        {FRAME_REGISTRY, REGISTRY_LIST, COMMAND_NONE},
        {FRAME_REGISTRY, REGISTRY_CLAIM, COMMAND_IDEMPOTENT},
        {FRAME_REGISTRY, REGISTRY_ACCEPT, COMMAND_ONCE},
        {FRAME_CA, CA_SHOW, COMMAND_NONE},
        {FRAME_CA, CA_REVOKE, COMMAND_ONCE},
        {FRAME_INVITE, INVITATION_LIST, COMMAND_NONE},
        {FRAME_INVITE, INVITATION_CREATE, COMMAND_ONCE},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_assert_eq(command_kind_of(cases[i].type, (struct slice){&cases[i].op, 1}), cases[i].kind,
                     "case %zu", i);
}

static enum command_kind kind_of_mark(enum mark_op op, uint64_t version)
{
    struct mark_key key = {.kind = MARK_POSITION, .database = {"d", 1}, .name = {"m", 1}};
    struct mark_request request = {.op = op, .mark = mark_initial(key)};

    request.mark.version = version;
    bytes_clear(&out);
    mark_request_put(&request, &out);
    cr_assert_eq(mark_request_get(out.data, out.size, &request), ERR_OK, "%s", err_detail());
    return command_kind_of(FRAME_MARK, bytes_slice(&out));
}

Test(command, a_mark_needs_an_id_unless_it_names_the_version_that_it_replaces)
{
    cr_assert_eq(kind_of_mark(MARK_GET, 0), COMMAND_NONE);
    cr_assert_eq(kind_of_mark(MARK_SET, 3), COMMAND_IDEMPOTENT);
    cr_assert_eq(kind_of_mark(MARK_REMOVE, 3), COMMAND_IDEMPOTENT);
    cr_assert_eq(kind_of_mark(MARK_SET, MARK_VERSION_ANY), COMMAND_ONCE);
    cr_assert_eq(kind_of_mark(MARK_REMOVE, MARK_VERSION_ANY), COMMAND_ONCE);
}

Test(command, the_kind_decides_on_a_deadline_and_an_id)
{
    struct command none = command_new(COMMAND_NONE, 5), once = command_new(COMMAND_ONCE, 5);
    struct command idempotent = command_new(COMMAND_IDEMPOTENT, 5);

    cr_assert_not(command_is_set(&none));
    cr_assert(command_is_set(&idempotent) && idempotent.id == 0);
    cr_assert(once.deadline_ms == 5 && once.id != 0);
    cr_assert_neq(once.id, command_new(COMMAND_ONCE, 5).id);
}

/* ---- Copies -------------------------------------------------------------------------------- */

/* The receiver's view is then in `frame`. */
static struct command_copy send_copy(const struct command *command,
                                     const struct write_deadline *clock, uint64_t sent_ms,
                                     uint64_t expires_ms)
{
    struct command_copy copy = {sent_ms, expires_ms};

    bytes_clear(&out);
    copy = command_put(command, clock, copy, FRAME_FORGET, (struct slice){"abc", 3}, &out);
    cr_assert_eq(command_get(bytes_slice(&out), &frame), ERR_OK, "%s", err_detail());
    return copy;
}

Test(command, doubt_reaches_from_the_first_copy_to_the_last_deadline)
{
    struct command command = command_new(COMMAND_ONCE, 1000);

    command_doubt(&command, (struct command_copy){0});
    cr_assert(!command.is_in_doubt && !command_is_live(&command, 1));
    command_doubt(&command, (struct command_copy){100, 900});
    command_doubt(&command, (struct command_copy){200, 0});
    cr_assert(command.is_in_doubt && command.since_ms == 100);
    cr_assert(command_is_live(&command, 899) && !command_is_live(&command, 900));
}

Test(command, a_frame_has_the_request_the_id_and_the_doubts_of_its_sender)
{
    struct command command = command_new(COMMAND_ONCE, HEARD_MS + 9000);
    struct command_copy copy = send_copy(&command, &reading, HEARD_MS, HEARD_MS + 1000);

    cr_assert(copy.sent_ms == HEARD_MS && copy.expires_ms == HEARD_MS + 1000);
    cr_assert(frame.clock == CLOCK && frame.command.id == command.id);
    cr_assert(frame.type == FRAME_FORGET && slice_equal(frame.payload, (struct slice){"abc", 3}));
    cr_assert(!frame.command.is_in_doubt && !frame.command.has_live_copy);
    cr_assert_eq(out.size, HEADER_SIZE + 3);

    command_doubt(&command, copy);
    (void)send_copy(&command, &reading, HEARD_MS + 999, command.deadline_ms);
    cr_assert(frame.command.is_in_doubt && frame.command.has_live_copy);
    (void)send_copy(&command, &reading, HEARD_MS + 1000, command.deadline_ms);
    cr_assert(frame.command.is_in_doubt && !frame.command.has_live_copy);

    command.has_live_copy = true; /* A node passes on what its client has told it. */
    (void)send_copy(&command, &reading, HEARD_MS + 1000, command.deadline_ms);
    cr_assert(frame.command.has_live_copy);
}

Test(command, a_copy_without_a_fresh_reading_only_requests_one)
{
    static const struct write_deadline unknown;
    static const struct {
        const struct write_deadline *clock;
        uint64_t age_ms, left_ms;
        bool is_valid;
    } cases[] = {
        {&unknown, 0, 1000, false},
        {&reading, 0, 0, false},
        {&reading, 1000, 1000, true},
        {&reading, 1001, 1000, false},
        {&reading, TIME_LIMIT_REQUEST_MS, TIME_LIMIT_LIBRARY_MS, true},
        {&reading, TIME_LIMIT_REQUEST_MS + 1, TIME_LIMIT_LIBRARY_MS, false},
    };
    struct command command = command_new(COMMAND_ONCE, UINT64_MAX);

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint64_t sent_ms = HEARD_MS + cases[i].age_ms;
        struct command_copy copy =
            send_copy(&command, cases[i].clock, sent_ms, sent_ms + cases[i].left_ms);

        cr_assert_eq(copy.sent_ms, cases[i].is_valid ? sent_ms : 0, "case %zu", i);
        cr_assert_eq(frame.clock, cases[i].is_valid ? CLOCK : WRITE_DEADLINE_UNKNOWN_CLOCK);
    }
}

/* The receiver's clock at a time of the sender's, if it runs at `percent` of its rate. */
static int64_t receiver_ms(uint64_t at_ms, int64_t percent)
{
    return READING_MS + ((int64_t)at_ms - HEARD_MS) * percent / 100;
}

Test(command, no_time_in_a_frame_is_later_than_the_sender_means_even_if_the_clocks_drift)
{
    uint64_t seed = seed_of_run("command times");

    for (int i = 0; i < 10000; i++) {
        struct command command = command_new(COMMAND_IDEMPOTENT, UINT64_MAX);
        uint64_t sent_ms = HEARD_MS + seed_below(&seed, 1000);
        uint64_t expires_ms = sent_ms + 1000 + seed_below(&seed, TIME_LIMIT_LIBRARY_MS);
        uint64_t first_ms = sent_ms - seed_below(&seed, seed_below(&seed, TIME_LIMIT_LIBRARY_MS));
        int64_t percent = 92 + (int64_t)seed_below(&seed, 17);

        command_doubt(&command, (struct command_copy){.sent_ms = first_ms});
        cr_assert_eq(send_copy(&command, &reading, sent_ms, expires_ms).sent_ms, sent_ms);
        cr_assert_leq((int64_t)frame.command.since_ms, receiver_ms(first_ms, percent));
        cr_assert_leq((int64_t)frame.command.deadline_ms, receiver_ms(expires_ms, percent));
        cr_assert_geq((int64_t)frame.command.deadline_ms, receiver_ms(expires_ms, 89));
    }
}

Test(command, a_first_copy_before_the_start_of_the_receivers_clock_is_as_old_as_can_be)
{
    struct command command = {.id = 1, .deadline_ms = UINT64_MAX, .since_ms = 1};

    (void)send_copy(&command, &(struct write_deadline){{CLOCK, 5}, HEARD_MS}, HEARD_MS, UINT32_MAX);
    cr_assert_eq(frame.command.since_ms, 1);
}

/* ---- Bytes --------------------------------------------------------------------------------- */

Test(command, a_frame_has_these_bytes_and_a_malformed_one_is_rejected)
{
    enum { CLOCK_AT = 0, DEADLINE_AT = 8, SINCE_AT = 24 };
    static const uint8_t required[] = {CLOCK_AT, DEADLINE_AT, SINCE_AT};
    char golden[HEADER_SIZE] = {
        [CLOCK_AT] = 9, [DEADLINE_AT] = 8, [16] = 7, [SINCE_AT] = 6, [FLAGS_AT] = 2, 5};
    struct slice whole = {golden, sizeof golden};

    cr_assert_eq(command_get(whole, &frame), ERR_OK);
    cr_assert(frame.clock == 9 && frame.command.deadline_ms == 8 && frame.command.id == 7);
    cr_assert(frame.command.since_ms == 6 && frame.type == 5 && frame.payload.size == 0);
    cr_assert(frame.command.has_live_copy && !frame.command.is_in_doubt);
    for (size_t size = 0; size < sizeof golden; size++)
        cr_assert_eq(command_get((struct slice){golden, size}, &frame), ERR_INVALID);
    for (size_t i = 0; i < sizeof required; i++) {
        golden[required[i]] = 0;
        cr_assert_eq(command_get(whole, &frame), ERR_INVALID);
        golden[required[i]] = 1;
    }
    golden[FLAGS_AT] = 4;
    cr_assert_eq(command_get(whole, &frame), ERR_INVALID);
}
