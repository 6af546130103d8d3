#include "node/api/http/http_problems.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/monitoring/problem.h"
#include "node/api/http/http_document.h"
#include "node/api/http/http_internal.h"
#include "node/api/http/leader_call.h"

/* The meta leader hears of a problem up to two seconds after the node that shows it. */
enum { UNKNOWN_ID_ATTEMPTS = 3000 / JOB_PAUSE_MS };

struct problem_job {
    struct job job;
    enum { PROBLEM_JOB_IDENTIFYING, PROBLEM_JOB_SENDING, PROBLEM_JOB_SENT } phase;
    bool is_post, undo;
    char id[PROBLEM_ID_DIGITS + 1];
    uint32_t attempts;
    struct leader_call call;
};

static enum err send_acknowledgment(struct problem_job *self, struct job_env *env,
                                    enum job_next *ret_next)
{
    struct config_request request = {.op = CONFIG_ACKNOWLEDGE,
                                     .flags = self->undo ? CONFIG_UNDO : 0,
                                     .prefix = slice_from_text(self->id)};
    bool is_admin = env->client != NULL && (env->client->roles & ACCESS_ADMIN) != 0;

    if (!self->is_post) {
        bytes_put_text(&env->out,
                       is_admin ? "{\"may_acknowledge\":true}\n" : "{\"may_acknowledge\":false}\n");
        return ERR_OK;
    }
    if (!is_admin)
        return err_set(ERR_DENIED,
                       "only an admin on a site that requires authentication can "
                       "acknowledge a problem here; use millrace acknowledge on a node");
    self->phase = PROBLEM_JOB_SENT;
    self->attempts++;
    return leader_call_config(&self->call, env, &request, ret_next);
}

static enum err await_acknowledgment(struct problem_job *self, struct job_env *env,
                                     enum job_next *ret_next)
{
    enum err err = leader_call_continue(&self->call, env, ret_next);

    if (err != ERR_NOT_FOUND || self->attempts == UNKNOWN_ID_ATTEMPTS)
        return err;
    self->phase = PROBLEM_JOB_SENDING;
    *ret_next = JOB_PAUSE;
    return ERR_OK;
}

static enum err step_problem_job(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct problem_job *self = (struct problem_job *)job;

    if (leader_call_is_in_flight(&self->call))
        return await_acknowledgment(self, env, ret_next);
    *ret_next = JOB_DONE;
    switch (self->phase) {
    case PROBLEM_JOB_IDENTIFYING:
        self->phase = PROBLEM_JOB_SENDING;
        *ret_next = leader_call_identify(env, self->is_post);
        break;
    case PROBLEM_JOB_SENDING:
        return send_acknowledgment(self, env, ret_next);
    case PROBLEM_JOB_SENT:
        bytes_put_text(&env->out, "{}\n");
        break;
    }
    return ERR_OK;
}

static void free_problem_job(struct job *job, struct job_env *env)
{
    struct problem_job *self = (struct problem_job *)job;

    (void)env;
    leader_call_fini(&self->call);
    free(self);
}

void http_problems_begin(struct http_conn *conn)
{
    if (conn->parser.method == HTTP_POST)
        (void)http_page_may_change(conn, ACCESS_ADMIN, "a problem");
}

static enum err read_acknowledgment(const struct http_conn *conn, struct problem_job *request)
{
    char id[HTTP_URL_MAX + 1];

    if (!http_parameter(conn, "id", id) || strlen(id) != PROBLEM_ID_DIGITS ||
        id[strspn(id, "0123456789abcdef")] != '\0')
        return err_set(ERR_INVALID, "parameter id: expected the ID of a problem");
    memcpy(request->id, id, sizeof request->id);
    return http_document_flag(conn, "undo", &request->undo);
}

void http_problems_end(struct http_conn *conn)
{
    struct problem_job request = {.job = {.step = step_problem_job, .free = free_problem_job},
                                  .is_post = conn->parser.method == HTTP_POST};
    enum err err = request.is_post ? read_acknowledgment(conn, &request) : ERR_OK;
    struct problem_job *self = err == ERR_OK ? malloc(sizeof *self) : NULL;

    if (self != NULL)
        *self = request;
    else if (err == ERR_OK)
        err = err_set(ERR_NO_MEMORY, "no memory for a request");
    http_document_respond(conn, err, (struct job *)self, sizeof *self);
}
