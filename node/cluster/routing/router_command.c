#include "node/cluster/routing/router_command.h"

#include <string.h>

#include "client/common/protocol/message.h"
#include "client/common/protocol/sender.h"
#include "node/worker/worker.h"
#include "storage/base/buf.h"
#include "storage/base/check.h"

enum { RETRY_MS = 100 };

static void send_copy(struct worker *worker, struct order_request *request)
{
    request->route.answer = (struct answer){0};
    request->route.peer = 0;
    request->sending.copy = (struct command_copy){0};
    request->sending.began_ms = worker_now_ms();
    request->wait_index = 0;
    request->is_remembered = false;
    bytes_clear(&request->answer);
    request->sending.send(worker, request);
}

struct buf *router_command_frame(struct order_request *request, uint64_t server)
{
    struct order_sending *sending = &request->sending;
    struct command_copy copy = {worker_now_ms(), request->route.expires_ms};
    struct bytes bytes = {0};
    struct buf *payload;

    if (sending->clock_server != server)
        sending->clock = (struct write_deadline){0};
    sending->clock_server = server;
    sending->copy = command_put(&request->command, &sending->clock, copy, request->frame,
                                bytes_text(&request->message), &bytes);
    payload = buf_from(&bytes);
    bytes_wipe(&bytes); /* It may have a secret. */
    return payload;
}

/* ---- Responses ----------------------------------------------------------------------------- */

/* A copy that its leader has proposed may yet be committed, but it is no longer live. */
static void note_doubt(struct order_request *request)
{
    const struct route *route = &request->route;
    const struct order_sending *sending = &request->sending;

    if (route->peer != 0 && !route->has_response)
        command_doubt(&request->command, sending->copy);
    else if (route->answer.reason == REASON_IN_DOUBT ||
             (request->wait_index != 0 &&
              sender_answer_of(route->answer.code, 0) == SENDER_UNKNOWN))
        command_doubt(&request->command, (struct command_copy){.sent_ms = sending->began_ms});
    else
        return;
    request->sending.has_doubted |= route->peer == 0 || sending->copy.sent_ms != 0;
}

/* The leader has neither logged this success nor found it in its history, so it would execute the
 * live copy as a new command. */
static void refuse_unlogged(struct order_request *request)
{
    const struct command *command = &request->command;

    if (request->route.answer.code != ERR_OK || request->route.peer != 0 || command->id == 0 ||
        request->is_remembered ||
        !(command->has_live_copy || command_is_live(command, worker_now_ms())))
        return;
    answer_set(&request->route.answer,
               err_set(ERR_BUSY, "an earlier attempt of this request may still arrive; retry"), 0,
               RETRY_MS);
}

static bool needs_retry(const struct order_request *request)
{
    const struct answer *response = &request->route.answer;

    if (response->code == ERR_OK || request->local_only || !request->sending.has_doubted)
        return false;
    return command_is_live(&request->command, worker_now_ms()) ||
           (response->reason != REASON_UNTRACEABLE &&
            sender_answer_of(response->code, response->retry_ms) != SENDER_REFUSED);
}

static void finish(struct order_request *request)
{
    struct answer *response = &request->route.answer;

    /* A request of another node is retried there. */
    if (response->code != ERR_OK && request->sending.has_doubted && request->local_only) {
        response->reason = REASON_IN_DOUBT;
    } else if (needs_retry(request)) {
        struct answer last = *response;

        answer_set(
            response,
            err_set(ERR_TIMEOUT, COMMAND_IN_DOUBT_TEXT ": %.*s", ERR_DETAIL_MAX / 2, last.text), 0,
            RETRY_MS);
        response->reason = REASON_IN_DOUBT;
    }
    request->route.done = request->sending.done;
    request->route.done(&request->route);
}

static bool has_time_left(const struct order_request *request)
{
    return request->route.origin->phase != WORKER_CLOSING &&
           worker_now_ms() < request->command.deadline_ms;
}

static void copy_done(struct route *route)
{
    struct order_request *request = (struct order_request *)route;
    struct worker *worker = route->origin;
    struct answer *response = &route->answer;

    THREAD_OWNED(&worker->owner);
    if (response->reason == REASON_DEADLINE && route->peer != 0 && has_time_left(request)) {
        write_deadline_learn(&request->sending.clock,
                             (struct leader_time){response->about, response->leader_ms},
                             worker_now_ms());
        send_copy(worker, request);
        return;
    }
    if (response->reason == REASON_DEADLINE && !request->local_only)
        response->reason = REASON_NONE; /* The caller would take it for a reading of this clock. */
    note_doubt(request);
    refuse_unlogged(request);
    if (!needs_retry(request) || !has_time_left(request)) {
        finish(request);
        return;
    }
    worker->requests++;
    request->next = worker->router.commands;
    worker->router.commands = request;
}

/* ---- Sending ------------------------------------------------------------------------------- */

void router_command_start(struct worker *worker, struct order_request *request,
                          void (*send)(struct worker *worker, struct order_request *request))
{
    CHECK(command_is_set(&request->command));
    request->sending = (struct order_sending){.send = send, .done = request->route.done};
    request->route.done = copy_done;
    send_copy(worker, request);
}

void router_command_tick(struct worker *worker)
{
    struct order_request *request = worker->router.commands;

    worker->router.commands = NULL;
    for (struct order_request *next; request != NULL; request = next) {
        next = request->next;
        worker->requests--;
        if (has_time_left(request))
            send_copy(worker, request);
        else
            finish(request);
    }
}
