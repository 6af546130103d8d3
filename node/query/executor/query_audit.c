#include "node/query/executor/query_audit.h"

#include <ctype.h>
#include <stdlib.h>

#include "client/common/protocol/service_call.h"
#include "node/site/audit/audit_request.h"
#include "node/worker/worker.h"

void query_audit_init(struct query_audit *audit, struct worker *worker, const struct job_task *with)
{
    const struct access_client *client;

    *audit = (struct query_audit){.worker = worker};
    if (with->conn == NULL || !audit_is_on(worker))
        return;
    audit->peer = audit_origin_peer(with->conn, with->port);
    client = access_find(&worker->access, &with->key);
    if (client != NULL)
        memcpy(audit->client, client->name, sizeof audit->client);
}

static void forget(struct query_audit *audit)
{
    free(audit->action);
    audit->action = NULL;
    audit->record = NULL;
    audit->has_begun = audit->is_routine = false;
    audit->frame = 0;
}

static void end(struct query_audit *audit, const struct err_note *outcome)
{
    const char *error = audit_request_error(audit->frame, outcome->code, outcome->detail);

    if (audit->has_begun) {
        audit_end(audit->worker, audit->record, outcome->code, error);
    } else if (audit->action != NULL && (!audit->is_routine || outcome->code == ERR_DENIED)) {
        struct audit_origin origin = audit_origin_of(&audit->peer, audit->client);

        audit_note(audit->worker, &origin, audit->action, outcome->code, error);
    }
    forget(audit);
}

/* Without memory the statement has no action, so each of its commands gets one. */
static void take_action(struct query_audit *audit, const struct job_action *announced)
{
    struct audit_action *action = calloc(1, sizeof *action);

    CHECK(!audit->has_begun);
    forget(audit);
    audit->number = announced->number;
    if (action == NULL)
        return;
    AUDIT_APPEND(action->name, slice_from_text(announced->title));
    for (char *at = action->name; *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    AUDIT_APPEND(action->object, slice_from_text(announced->object));
    AUDIT_APPEND(action->detail, announced->text);
    if (announced->params.size > 0) {
        AUDIT_APPEND(action->detail, slice_from_text(" with "));
        AUDIT_APPEND(action->detail, announced->params);
    }
    audit->action = action;
    audit->is_routine = announced->is_routine;
}

void query_audit_stepped(struct query_audit *audit, struct job_env *env, bool has_job,
                         const struct err_note *error)
{
    if (audit->peer.port == NULL)
        return;
    if (audit->number != 0 && env->action.ended == audit->number) {
        end(audit, &env->action.outcome);
        env->action.ended = 0;
    }
    if (has_job && env->action.number != audit->number)
        take_action(audit, &env->action);
    if (!has_job && error->code != ERR_OK)
        end(audit, error);
}

/* The payload of a command as a client would send it. */
static struct slice payload_of(const struct job_command *command)
{
    struct service_call call;

    if (!service_call_is_frame(command->frame) ||
        service_call_get(command->message, &call) != ERR_OK)
        return command->message;
    return call.payload;
}

enum err query_audit_command(struct query_audit *audit, const struct job_command *command,
                             audit_ready_cb ready, void *ctx)
{
    uint16_t frame = command->change != NULL ? FRAME_DATABASE
                     : command->frame != 0   ? command->frame
                                             : FRAME_DELETE;
    struct audit_origin origin;

    if (audit->peer.port == NULL || audit->has_begun || frame == FRAME_RULES ||
        frame == FRAME_FLEET)
        return ERR_OK;
    if (audit->action == NULL) {
        audit->action = malloc(sizeof *audit->action);
        if (audit->action == NULL)
            return err_set(ERR_NO_MEMORY, "no memory for an audit entry");
        audit->frame = frame;
        if (!audit_request_describe(audit->worker, frame, payload_of(command), audit->action)) {
            forget(audit);
            return ERR_OK;
        }
    }
    origin = audit_origin_of(&audit->peer, audit->client);
    audit_begin(audit->worker, &origin, audit->action, ready, ctx);
    return ERR_END;
}

void query_audit_ready(struct query_audit *audit, struct audit_record *record)
{
    audit->has_begun = true;
    audit->record = record;
}

void query_audit_command_done(struct query_audit *audit, const struct job_command *command)
{
    struct err_note outcome = command->outcome;

    if (audit->frame == 0)
        return;
    if (outcome.code == ERR_OK)
        outcome.code = audit_request_result(audit->action->name, command->response);
    end(audit, &outcome);
}

void query_audit_fini(struct query_audit *audit)
{
    if (audit->has_begun)
        audit_end(audit->worker, audit->record, ERR_CANCELED, "the connection was closed");
    forget(audit);
}
