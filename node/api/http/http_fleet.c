#include "node/api/http/http_fleet.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/service_call.h"
#include "node/api/http/http_internal.h"
#include "node/query/core/job.h"

/* With the pauses between them, the attempts outlast an election. */
enum { ATTEMPTS_MAX = 15, ID_DIGITS = 16 };

struct fleet_job {
    struct job job;
    bool has_called;
    uint32_t attempts;
    struct bytes call; /* Owned. */
    size_t written;    /* Of the response, which is valid until the next command. */
};

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct fleet_job *self = (struct fleet_job *)job;
    enum err err;

    if (!self->has_called) {
        env->command = (struct job_command){
            .frame = FRAME_FLEET, .message = bytes_text(&self->call), .database = {"", 0}};
        self->has_called = true;
        *ret_next = JOB_COMMAND;
        return ERR_OK;
    }
    err = err_restore(&env->command.outcome);
    if ((err == ERR_BUSY || err == ERR_UNAVAILABLE || err == ERR_NOT_LEADER) &&
        ++self->attempts < ATTEMPTS_MAX) {
        self->has_called = false;
        *ret_next = JOB_PAUSE;
        return ERR_OK;
    }
    if (err != ERR_OK)
        return err;
    *ret_next = job_put_piece(env, env->command.response, &self->written);
    return ERR_OK;
}

static void free_job(struct job *job, struct job_env *env)
{
    struct fleet_job *self = (struct fleet_job *)job;

    (void)env;
    bytes_fini(&self->call);
    free(self);
}

static void refuse(struct http_conn *conn, enum err err)
{
    http_route_error(conn, http_status_of(err), NULL, err_detail());
}

void http_fleet_end(struct http_conn *conn)
{
    struct http_job_reply reply = {.type = "application/json",
                                   .headers = "Cache-Control: no-store\r\n",
                                   .refuse = refuse,
                                   .bytes = sizeof(struct fleet_job)};
    char text[HTTP_URL_MAX + 1];
    struct bytes request = {0};
    struct fleet_job *self;

    if (!http_parameter(conn, "after", text) || strlen(text) > ID_DIGITS ||
        text[strspn(text, "0123456789abcdef")] != '\0') {
        refuse(conn, err_set(ERR_INVALID, "parameter after: expected the ID of a source"));
        return;
    }
    bytes_put_u64(&request, strtoull(text, NULL, 16));
    self = request.failed ? NULL : calloc(1, sizeof *self);
    if (self != NULL) {
        self->job = (struct job){.step = step, .free = free_job};
        service_call_put(&(struct service_call){.payload = bytes_text(&request)}, &self->call);
        http_job_start(conn, &self->job, &reply);
    } else {
        refuse(conn, err_set(ERR_NO_MEMORY, "no memory for a request"));
    }
    bytes_fini(&request);
}
