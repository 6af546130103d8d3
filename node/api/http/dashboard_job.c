#include "node/api/http/dashboard_job.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/config_wire.h"
#include "client/common/protocol/dashboard.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/service_call.h"
#include "storage/text/quoted_text.h"

/* The history names this client if there is no authentication. No real name has a space. */
#define ANONYMOUS "the web UI"

/* With the pauses between them, the attempts outlast an election. */
enum { ATTEMPTS_MAX = 15 };

struct dashboard_job {
    struct job job;
    enum { LOOKING_UP, CALLING, CALLED, WRITING } phase;
    bool changes;
    uint32_t attempts;
    char name[DOCUMENT_NAME_MAX + 2]; /* With the prefix. The extra byte reveals a longer one. */
    struct bytes request, call;       /* Owned: the payload, and the service call that has it. */
    struct bytes response;            /* Owned, and charged as `charged`. */
    size_t written, charged;
};

/* ---- The response -------------------------------------------------------------------------- */

/* Neither needs escaping: a name is a safe word, and a body was validated as JSON. */
static void put_dashboard(const struct document *document, struct bytes *out)
{
    char head[DOCUMENT_NAME_MAX + 80];

    (void)snprintf(head, sizeof head, "{\"name\":\"%s\",\"version\":%" PRIu64 ",\"dashboard\":",
                   document->name + strlen(DASHBOARD_PREFIX), document->version);
    bytes_put_text(out, head);
    bytes_put(out, document->body->bytes, document->body->size);
    bytes_put_u8(out, '}');
}

static void put_permissions(const struct access_client *client, struct bytes *out)
{
    bool may_edit = client == NULL || (client->roles & (ACCESS_ADMIN | ACCESS_EDITOR)) != 0;
    const char *separator = ",\"editable_databases\":[";
    struct reader names;

    bytes_put_text(out, may_edit ? "{\"may_edit\":true" : "{\"may_edit\":false");
    if (!may_edit || client == NULL || client->databases.size == 0)
        return;
    for (names = reader_on(client->databases.data, client->databases.size); reader_left(&names) > 0;
         separator = ",") {
        bytes_put_text(out, separator);
        quoted_text_json(out, reader_slice(&names, NAME_SIZE_MAX));
    }
    bytes_put_u8(out, ']');
}

static enum err put_listing(struct dashboard_job *self, const struct access_client *client,
                            struct slice payload)
{
    bool wants_all = strcmp(self->name, DASHBOARD_PREFIX) == 0;
    const char *separator = "";
    struct config_listing listing;
    enum err err = config_wire_get_listing(payload, &listing);

    if (err != ERR_OK)
        return err;
    put_permissions(client, &self->response);
    bytes_put_text(&self->response, ",\"dashboards\":[");
    for (uint32_t i = 0; i < listing.documents.count; i++) {
        if (!wants_all && strcmp(listing.documents.items[i].name, self->name) != 0)
            continue;
        bytes_put_text(&self->response, separator);
        put_dashboard(&listing.documents.items[i], &self->response);
        separator = ",";
    }
    bytes_put_text(&self->response, "]}\n");
    documents_fini(&listing.documents);
    return ERR_OK;
}

static enum err put_outcome(struct dashboard_job *self, struct slice payload)
{
    struct config_outcome outcome;
    enum err err = config_wire_get_outcome(payload, &outcome);

    if (err != ERR_OK)
        return err;
    if (outcome.result == CONFIG_CONFLICT)
        return err_set(ERR_SEQUENCE,
                       "%s is not at the version in base, so nothing was changed; read it again",
                       self->name);
    bytes_put_text(&self->response, outcome.result == CONFIG_CHANGED ? "{\"changed\":true}\n"
                                                                     : "{\"changed\":false}\n");
    return ERR_OK;
}

/* ---- The steps ----------------------------------------------------------------------------- */

static enum err call_leader(struct dashboard_job *self, struct job_env *env)
{
    const struct access_client *client = env->client;

    if (env->level < LEVEL_DOCUMENTS)
        return err_set(ERR_VERSION,
                       "dashboards need feature level %d, but the site is at level %" PRIu32
                       "; upgrade all nodes, then run millrace cluster finalize",
                       (int)LEVEL_DOCUMENTS, env->level);
    bytes_clear(&self->call);
    service_call_put(
        &(struct service_call){.client = slice_from_text(client == NULL ? ANONYMOUS : client->name),
                               .is_privileged =
                                   client == NULL || (client->roles & ACCESS_ADMIN) != 0,
                               .payload = bytes_text(&self->request)},
        &self->call);
    env->command = (struct job_command){
        .frame = FRAME_CONFIG, .message = bytes_text(&self->call), .database = {"", 0}};
    return self->call.failed ? err_set(ERR_NO_MEMORY, "no memory for a request") : ERR_OK;
}

static enum err take_response(struct dashboard_job *self, struct job_env *env, enum job_next *next)
{
    enum err err = err_restore(&env->command.outcome);

    if ((err == ERR_BUSY || err == ERR_UNAVAILABLE || err == ERR_NOT_LEADER) &&
        ++self->attempts < ATTEMPTS_MAX) {
        self->phase = CALLING;
        *next = JOB_PAUSE;
        return ERR_OK;
    }
    if (err == ERR_OK)
        err = self->changes ? put_outcome(self, env->command.response)
                            : put_listing(self, env->client, env->command.response);
    if (err == ERR_OK && self->response.failed)
        err = err_set(ERR_NO_MEMORY, "no memory for the dashboards");
    if (err == ERR_OK)
        err = job_memory_charge(&env->memory, self->response.capacity, "the dashboards");
    if (err != ERR_OK)
        return err;
    self->charged = self->response.capacity;
    self->phase = WRITING;
    *next = JOB_MORE;
    return ERR_OK;
}

static enum job_next write_piece(struct dashboard_job *self, struct job_env *env)
{
    size_t left = self->response.size - self->written, size = left < JOB_PIECE ? left : JOB_PIECE;

    bytes_put(&env->out, self->response.data + self->written, size);
    self->written += size;
    return size == left ? JOB_DONE : JOB_MORE;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct dashboard_job *self = (struct dashboard_job *)job;

    switch (self->phase) {
    case LOOKING_UP: /* A lookup also tells who the client is. */
        env->changes = self->changes;
        env->lookup = (struct job_lookup){0};
        self->phase = CALLING;
        *ret_next = JOB_LOOKUP;
        return ERR_OK;
    case CALLING:
        self->phase = CALLED;
        *ret_next = JOB_COMMAND;
        return call_leader(self, env);
    case CALLED:
        return take_response(self, env, ret_next);
    case WRITING:
        break;
    }
    *ret_next = write_piece(self, env);
    return ERR_OK;
}

static void free_job(struct job *job, struct job_env *env)
{
    struct dashboard_job *self = (struct dashboard_job *)job;

    if (self->charged > 0)
        job_memory_refund(&env->memory, self->charged);
    bytes_fini(&self->response);
    bytes_fini(&self->call);
    bytes_fini(&self->request);
    free(self);
}

static enum err encode_request(struct dashboard_job *self, const struct dashboard_request *request)
{
    struct slice name = slice_from_text(self->name);
    struct config_edit edit = {
        .edit = {.name = name, .body = request->body, .drop = request->op == DASHBOARD_DROP},
        .base = request->base};
    struct config_request read = {.op = CONFIG_READ, .prefix = name};
    struct config_request change = {.op = CONFIG_CHANGE, .edits = &edit, .count = 1};

    if ((self->changes || request->name[0] != '\0') && documents_check_name(name) != ERR_OK)
        return err_wrap(ERR_INVALID, "parameter name");
    config_wire_put_request(self->changes ? &change : &read, &self->request);
    return self->request.failed ? err_set(ERR_NO_MEMORY, "no memory for a request") : ERR_OK;
}

enum err dashboard_job_new(const struct dashboard_request *request, uint64_t *ret_bytes,
                           struct job **ret_job)
{
    struct dashboard_job *self = calloc(1, sizeof *self);
    enum err err;

    if (self == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a request");
    self->job = (struct job){.step = step, .free = free_job};
    self->changes = request->op != DASHBOARD_READ;
    (void)snprintf(self->name, sizeof self->name, DASHBOARD_PREFIX "%.*s",
                   (int)(sizeof self->name - sizeof DASHBOARD_PREFIX), request->name);
    err = encode_request(self, request);
    if (err != ERR_OK) {
        bytes_fini(&self->request);
        free(self);
        return err;
    }
    *ret_bytes = sizeof *self + 2 * self->request.capacity; /* The call is a copy. */
    *ret_job = &self->job;
    return ERR_OK;
}
