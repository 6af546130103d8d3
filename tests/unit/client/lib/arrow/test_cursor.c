/*
 * The frames that a text query sends, against a scripted io_call().
 */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/lib/arrow/cursor.h"
#include "client/lib/call.h"
#include "client/lib/client.h"
#include "client/lib/query.h"

enum { SERVER = 7, CALLS_MAX = 8 };

/* ---- The site ------------------------------------------------------------------------------ */

struct part {
    uint8_t flags;
    uint64_t value; /* Of its one cell; 0: it has no items. */
    enum err err;
};

static struct io fake_io;
static struct millrace client = {.io = &fake_io, .database = (char[]){"plant"}};
static struct millrace_cursor *cursor;
static const struct part *script;
static struct {
    struct call call;
    struct statement statement; /* Without its texts. */
} sent[CALLS_MAX];
static uint32_t calls;

enum err io_call(struct io *io, struct call *call, uint32_t count)
{
    struct bytes part = {0};
    enum err err;

    cr_assert(count == 1 && calls < CALLS_MAX);
    sent[calls++].call = *call;
    if (call->type == FRAME_CANCEL)
        return ERR_OK;
    if (call->type == FRAME_INFLUXQL)
        cr_assert_eq(
            statement_get(call->payload->bytes, call->payload->size, &sent[calls - 1].statement),
            ERR_OK);
    if (script->err != ERR_OK)
        return err_set(script++->err, "scripted");
    bytes_put_u8(&part, script->flags);
    if (script->flags & STATEMENT_PLACE)
        bytes_put_string(&part, "places", (size_t)script->value);
    if (script->value != 0)
        statement_put_item(&(struct statement_item){.kind = FIELD_INT, .bits = script->value},
                           &part);
    script++;
    call->session = (struct session *)(void *)io;
    call->request = 100 + calls;
    err = call->on_answer(call->ctx, FRAME_INFLUXQL_PART, part.data, part.size);
    bytes_fini(&part);
    return err == ERR_END ? ERR_OK : err;
}

uint64_t session_server(const struct session *session)
{
    (void)session;
    return SERVER;
}

enum err query_make(struct millrace *m, const struct millrace_query *from, struct query **ret_query)
{
    (void)m, (void)from;
    *ret_query = calloc(1, sizeof **ret_query);
    return ERR_OK;
}

enum millrace_code client_fail(struct millrace *m, enum err err)
{
    (void)m;
    return (enum millrace_code)err;
}

/* ---- Tests --------------------------------------------------------------------------------- */

static void tear_down(void)
{
    millrace_cursor_close(cursor);
}

TestSuite(cursor, .fini = tear_down);

static enum millrace_code start(const struct part *parts)
{
    script = parts;
    return millrace_influxql(&client, "q", NULL, &cursor);
}

static uint64_t next_value(void)
{
    struct statement_item item;

    cr_assert_eq(cursor_next(cursor, &item), ERR_OK, "%s", err_detail());
    return item.bits;
}

static enum err next_error(struct millrace_cursor *of)
{
    struct statement_item item;

    return cursor_next(of, &item);
}

Test(cursor, requests_a_part_when_it_is_needed_from_the_node_that_sent_the_first)
{
    static const struct part parts[] = {{.value = 1}, {0}, {.flags = STATEMENT_LAST, .value = 2}};

    cr_assert_eq(start(parts), MILLRACE_OK);
    cr_assert_eq(next_value(), 1);
    cr_assert(calls == 1 && sent[0].call.server == 0);
    cr_assert_eq(next_value(), 2);
    cr_assert(sent[2].call.type == FRAME_INFLUXQL_MORE && sent[2].call.server == SERVER);
    cr_assert_not_null(sent[2].call.over);
    cr_assert_eq(next_error(cursor), ERR_END);
    cr_assert(calls == 3 && client.cursor == NULL);
}

Test(cursor, a_change_is_permitted_only_in_a_request_that_is_not_retried)
{
    static const struct part parts[] = {{.flags = STATEMENT_CHANGES | STATEMENT_LAST},
                                        {.err = ERR_UNAVAILABLE}};

    cr_assert_eq(start(parts), MILLRACE_UNAVAILABLE);
    cr_assert(!sent[0].statement.may_change && sent[0].call.server == 0);
    cr_assert(sent[1].statement.may_change && sent[1].call.server == SERVER);
    cr_assert(calls == 2 && client.cursor == NULL);
}

Test(cursor, an_error_between_parts_is_final)
{
    static const struct part parts[] = {{.value = 1}, {.err = ERR_TIMEOUT}};

    cr_assert_eq(start(parts), MILLRACE_OK);
    cr_assert_eq(next_value(), 1);
    for (int again = 0; again < 2; again++) {
        cr_assert_eq(next_error(cursor), ERR_TIMEOUT);
        cr_assert_not_null(strstr(err_detail(), "incomplete"));
    }
    cr_assert(calls == 3 && sent[2].call.type == FRAME_CANCEL);
    cr_assert_eq(millrace_cursor_code(cursor), MILLRACE_TIMEOUT);
}

Test(cursor, it_resumes_at_any_node_if_the_last_part_had_a_place)
{
    static const struct part parts[] = {{STATEMENT_PLACE, .value = 1},
                                        {.err = ERR_UNAVAILABLE},
                                        {STATEMENT_PLACE, .value = 2},
                                        {.err = ERR_TIMEOUT},
                                        {.value = 3},
                                        {.err = ERR_UNAVAILABLE}};

    cr_assert_eq(start(parts), MILLRACE_OK);
    cr_assert_eq(sent[0].statement.place.size, 0);
    for (uint64_t value = 1; value <= 3; value++)
        cr_assert_eq(next_value(), value);
    cr_assert(sent[2].call.server == 0 && sent[2].statement.place.size == 1);
    cr_assert(sent[4].call.over == NULL && sent[4].statement.place.size == 2);
    cr_assert_eq(next_error(cursor), ERR_UNAVAILABLE);
    cr_assert(calls == 7 && sent[6].call.type == FRAME_CANCEL);
}

Test(cursor, another_query_cancels_it_at_the_node_but_its_rows_stay_readable)
{
    static const struct part parts[] = {{.value = 1}, {.value = 2}};
    struct millrace_cursor *second;

    cr_assert_eq(start(parts), MILLRACE_OK);
    cr_assert_eq(millrace_influxql(&client, "q", NULL, &second), MILLRACE_OK);
    cr_assert(sent[1].call.type == FRAME_CANCEL && sent[1].call.request == 101);
    cr_assert_eq(next_value(), 1);
    cr_assert_eq(next_error(cursor), ERR_CANCELED);
    cr_assert(calls == 3 && client.cursor == &second->m);

    (void)err_set(ERR_LIMIT, "not read yet");
    millrace_cursor_close(second);
    cr_assert(sent[3].call.type == FRAME_CANCEL && sent[3].call.request == 103);
    cr_assert_str_eq(err_detail(), "not read yet");
    cr_assert_null(client.cursor);
}

Test(cursor, a_lookback_needs_options_that_are_large_enough)
{
    static const struct part parts[] = {{.flags = STATEMENT_LAST, .value = 1},
                                        {.flags = STATEMENT_LAST, .value = 1},
                                        {.flags = STATEMENT_LAST, .value = 1}};
    struct millrace_text_options options = {.size = sizeof options, .lookback_ms = 60000};
    struct millrace_cursor *other;

    cr_assert_eq(start(parts), MILLRACE_OK);
    cr_assert_eq(millrace_promql(&client, "up", 0, 0, 0, &options, &other), MILLRACE_OK);
    cr_assert_eq(sent[1].statement.lookback_ms, 60000);
    millrace_cursor_close(other);
    options.size = offsetof(struct millrace_text_options, lookback_ms); /* A program for 0.6.0. */
    cr_assert_eq(millrace_promql(&client, "up", 0, 0, 0, &options, &other), MILLRACE_OK);
    cr_assert_eq(sent[2].statement.lookback_ms, 0);
    millrace_cursor_close(other);
}

Test(cursor, the_code_of_a_failed_statement_is_never_an_end_or_unknown)
{
    struct statement_item result = {.kind = STATEMENT_RESULT, .text = {"why", 3}};

    cr_assert_eq(cursor_check(&result), ERR_OK);
    result.bits = ERR_DENIED;
    cr_assert_eq(cursor_check(&result), ERR_DENIED);
    result.bits = ERR_END;
    cr_assert_eq(cursor_check(&result), ERR_INVALID);
    result.bits = UINT64_C(1) << 32;
    cr_assert_eq(cursor_check(&result), ERR_INVALID);
    cr_assert_str_eq(err_detail(), "why");
}
