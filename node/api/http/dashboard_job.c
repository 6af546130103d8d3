#include "node/api/http/dashboard_job.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/dashboard.h"
#include "node/api/http/leader_call.h"
#include "storage/text/quoted_text.h"

struct dashboard_job {
    struct job job;
    enum { LOOKING_UP, CALLING, CALLED, WRITING } phase;
    struct dashboard_request request; /* It borrows from `name` and `body`. */
    struct leader_call call;
    char name[DOCUMENT_NAME_MAX + 1]; /* With the prefix. */
    struct bytes response;            /* Owned, and charged as `charged`. */
    size_t written, charged;
    char body[];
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

/* ---- The steps ----------------------------------------------------------------------------- */

static enum err call_leader(struct dashboard_job *self, struct job_env *env, enum job_next *next)
{
    const struct dashboard_request *request = &self->request;
    struct slice name = slice_from_text(self->name);
    struct config_edit edit = {
        .edit = {.name = name, .body = request->body, .drop = request->op == DASHBOARD_DROP},
        .base = request->base};
    struct config_request read = {.op = CONFIG_READ, .prefix = name};
    struct config_request change = {.op = CONFIG_CHANGE, .edits = &edit, .count = 1};

    return leader_call_config(&self->call, env, request->op == DASHBOARD_READ ? &read : &change,
                              next);
}

static enum err take_listing(struct dashboard_job *self, struct job_env *env, enum job_next *next)
{
    enum err err = put_listing(self, env->client, env->command.response);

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

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct dashboard_job *self = (struct dashboard_job *)job;

    if (leader_call_is_in_flight(&self->call))
        return leader_call_continue(&self->call, env, ret_next);
    switch (self->phase) {
    case LOOKING_UP:
        self->phase = CALLING;
        *ret_next = leader_call_identify(env, self->request.op != DASHBOARD_READ);
        return ERR_OK;
    case CALLING:
        self->phase = CALLED;
        return call_leader(self, env, ret_next);
    case CALLED:
        *ret_next = JOB_DONE;
        return self->request.op == DASHBOARD_READ ? take_listing(self, env, ret_next)
                                                  : leader_call_put_outcome(env, self->name);
    case WRITING:
        break;
    }
    *ret_next = job_put_piece(env, bytes_slice(&self->response), &self->written);
    return ERR_OK;
}

static void free_job(struct job *job, struct job_env *env)
{
    struct dashboard_job *self = (struct dashboard_job *)job;

    if (self->charged > 0)
        job_memory_refund(&env->memory, self->charged);
    bytes_fini(&self->response);
    leader_call_fini(&self->call);
    free(self);
}

enum err dashboard_job_new(const struct dashboard_request *request, uint64_t *ret_bytes,
                           struct job **ret_job)
{
    char name[DOCUMENT_NAME_MAX + 2] = ""; /* The extra byte reveals a longer one. */
    size_t size = request->body.size;
    struct dashboard_job *self;

    (void)snprintf(name, sizeof name, DASHBOARD_PREFIX "%.*s",
                   (int)(sizeof name - sizeof DASHBOARD_PREFIX), request->name);
    if ((request->op != DASHBOARD_READ || request->name[0] != '\0') &&
        documents_check_name(slice_from_text(name)) != ERR_OK)
        return err_wrap(ERR_INVALID, "parameter name");
    self = calloc(1, sizeof *self + size);
    if (self == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a request");
    self->job = (struct job){.step = step, .free = free_job};
    self->request = (struct dashboard_request){.op = request->op,
                                               .name = self->name + strlen(DASHBOARD_PREFIX),
                                               .base = request->base,
                                               .body = {self->body, size}};
    memcpy(self->name, name, sizeof self->name);
    if (size > 0)
        memcpy(self->body, request->body.data, size);
    *ret_bytes = sizeof *self + 2 * size; /* The call has a copy. */
    *ret_job = &self->job;
    return ERR_OK;
}
