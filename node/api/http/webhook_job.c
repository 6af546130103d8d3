#include "node/api/http/webhook_job.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/api/http/leader_call.h"
#include "node/rules/evaluate/rule_set.h"
#include "node/rules/notify/webhook_form.h"
#include "storage/text/quoted_text.h"

enum { EDITS_MAX = 1 + WEBHOOK_SECRETS };

struct webhook_job {
    struct job job;
    /* While the job is reading, changing or testing, its call is in flight. */
    enum { LOOKING_UP, STARTING, READING, CHANGING, TESTING } phase;
    enum webhook_op op;
    uint64_t base;
    char document[DOCUMENT_NAME_MAX + 1];
    struct webhook_form form; /* It borrows from `text`. */
    struct leader_call call;
    size_t text_size;
    char text[]; /* The body, and as much again for its unescaped strings. */
};

static const char *name_of(const char *document)
{
    return document + strlen(CONFIG_WEBHOOKS);
}

/* ---- Listing ------------------------------------------------------------------------------- */

static enum err put_list(const struct documents *stored, struct bytes *out)
{
    bytes_put_text(out, "{\"webhooks\":[");
    for (uint32_t i = 0; i < stored->count; i++) {
        const struct document *each = &stored->items[i];
        char head[DOCUMENT_NAME_MAX + 64];
        struct webhook_form form;
        enum err err = webhook_form_find(name_of(each->name), document_body(each), &form);

        if (err == ERR_NO_MEMORY)
            return err;
        (void)snprintf(head, sizeof head, "%s{\"name\":\"%s\",\"version\":%" PRIu64 ",",
                       i > 0 ? "," : "", name_of(each->name), each->version);
        bytes_put_text(out, head);
        if (err == ERR_OK)
            webhook_form_put_json(&form, out);
        else
            bytes_put_text(out, "\"format\":\"custom\"");
        bytes_put_u8(out, '}');
    }
    bytes_put_text(out, "]}\n");
    return ERR_OK;
}

/* ---- Changing ------------------------------------------------------------------------------ */

struct change {
    struct config_edit edits[EDITS_MAX];
    uint32_t count;
    char secrets[WEBHOOK_SECRETS][DOCUMENT_NAME_MAX + 1];
};

/* `old` is NULL if the stored webhook has no secrets of its own. A secret of the same name then
 * belongs to something else, and is a conflict.
 *
 * Nobody can see the stored secrets. If one could change alone, a credential would go to a URL that
 * it was not meant for, so either all of them are kept or all are replaced. */
static enum err add_secret(const struct webhook_job *self, const struct webhook_form *old,
                           enum webhook_secret secret, struct change *change)
{
    bool was_used = old != NULL && webhook_form_uses(old, secret);
    bool is_used = webhook_form_uses(&self->form, secret);
    struct slice body = self->form.secrets[secret];

    if (is_used && body.size == 0 && (!was_used || webhook_form_has_secrets(&self->form)))
        return err_set(ERR_INVALID, "the %s is missing; enter the URL and the credentials together",
                       webhook_form_key(secret));
    if (is_used == was_used && body.size == 0)
        return ERR_OK;
    webhook_form_secret_name(name_of(self->document), secret, change->secrets[secret]);
    change->edits[change->count++] = (struct config_edit){
        .edit = {.name = slice_from_text(change->secrets[secret]), .body = body, .drop = !is_used},
        .base = was_used ? CONFIG_ANY_BASE : 0};
    return ERR_OK;
}

static enum err send_change(struct webhook_job *self, struct job_env *env,
                            const struct documents *stored, enum job_next *next)
{
    const struct document *old = documents_find(stored, slice_from_text(self->document));
    struct change change = {.count = 1};
    struct bytes text = {0};
    struct webhook_form form;
    enum err found = old == NULL
                         ? ERR_NOT_FOUND
                         : webhook_form_find(name_of(self->document), document_body(old), &form);
    enum err err = found == ERR_NO_MEMORY ? found : ERR_OK;

    if (self->base != (old == NULL ? 0 : old->version))
        return err_set(ERR_SEQUENCE, self->base == 0
                                         ? "a webhook of this name exists; choose another name"
                                         : "someone else has changed this webhook; read it again");
    if (err == ERR_OK && old != NULL && found != ERR_OK && self->op == WEBHOOK_OP_PUT)
        err = err_set(ERR_INVALID, "%s has settings of its own; change it with millrace config",
                      self->document);
    if (self->op == WEBHOOK_OP_PUT) {
        for (enum webhook_secret secret = 0; secret < WEBHOOK_SECRETS && err == ERR_OK; secret++)
            err = add_secret(self, found == ERR_OK ? &form : NULL, secret, &change);
        webhook_form_put(name_of(self->document), &self->form, &text);
    }
    change.edits[0] = (struct config_edit){.edit = {.name = slice_from_text(self->document),
                                                    .body = bytes_text(&text),
                                                    .drop = self->op == WEBHOOK_OP_DROP},
                                           .base = self->base};
    if (err == ERR_OK)
        err = text.failed ? err_set(ERR_NO_MEMORY, "no memory for a webhook")
                          : leader_call_config(&self->call, env,
                                               &(struct config_request){.op = CONFIG_CHANGE,
                                                                        .edits = change.edits,
                                                                        .count = change.count},
                                               next);
    bytes_fini(&text);
    return err;
}

static enum err put_outcome(const struct webhook_job *self, struct job_env *env)
{
    enum err err = leader_call_put_outcome(env, self->document);

    if (err != ERR_SEQUENCE)
        return err;
    return err_set(err,
                   "someone else has changed this webhook, or a secret webhook-%s-* exists "
                   "already; choose another name, or drop that secret",
                   name_of(self->document));
}

/* ---- Testing ------------------------------------------------------------------------------- */

/* The errors of TLS can name the host, which is the secret part of some URLs, and quote a
 * certificate. So only those errors are passed on that are known to have fixed texts. */
static struct slice explain(struct slice error)
{
    static const struct {
        const char *part, *text; /* Without a text, the error begins with the part and is kept. */
    } causes[] = {
        {"HTTP status ", NULL},
        {"no response within ", NULL},
        {"the response ", NULL},
        {"the proxy responded ", NULL},
        {"certificate", "the receiver's certificate is not trusted, has expired or is for another "
                        "name, or the receiver demands a client certificate"},
        {"resolve", "the node cannot resolve the host name; check the URL, and the node's DNS"},
        {"Connection refused", "the connection was refused; check the URL's host and port"},
        {"connect to server", "the node cannot reach the host; check the URL, and any firewall"},
        {"SSL", "the TLS connection failed; check that the receiver uses https"},
        {"TLS", "the TLS connection failed; check that the receiver uses https"},
    };

    for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
        if (causes[i].text == NULL && slice_starts_with(error, causes[i].part))
            return error;
        if (causes[i].text != NULL && slice_contains(error, causes[i].part))
            return slice_from_text(causes[i].text);
    }
    return slice_from_text("the connection ended without a response; millrace webhook test shows "
                           "the details");
}

/* The status of a response that begins like "HTTP/1.1 204"; 0: there is none. */
static unsigned status_of(struct slice response)
{
    const char *space = response.size > 0 ? memchr(response.data, ' ', response.size) : NULL;
    size_t at = space != NULL ? (size_t)(space - response.data) + 1 : response.size;
    unsigned status = 0;

    for (; at < response.size && isdigit((unsigned char)response.data[at]) && status < 100; at++)
        status = status * 10 + (unsigned)(response.data[at] - '0');
    return status;
}

static enum err put_test(struct slice payload, struct bytes *out)
{
    struct reader reader = reader_on(payload.data, payload.size);
    struct slice error = reader_slice(&reader, ERR_DETAIL_MAX);
    struct slice response = reader_slice(&reader, payload.size);
    char head[64];

    if (!reader_done(&reader))
        return err_set(ERR_CORRUPT, "the meta leader's response to a test is malformed");
    (void)snprintf(head, sizeof head,
                   "{\"delivered\":%s,\"status\":%u,\"error\":", error.size == 0 ? "true" : "false",
                   status_of(response));
    bytes_put_text(out, head);
    quoted_text_json(out, error.size == 0 ? error : explain(error));
    bytes_put_text(out, "}\n");
    return ERR_OK;
}

/* ---- The steps ----------------------------------------------------------------------------- */

static enum err start(struct webhook_job *self, struct job_env *env, enum job_next *next)
{
    struct config_request request = {.op = CONFIG_READ, .prefix = slice_from_text(CONFIG_WEBHOOKS)};
    const struct access_client *client = env->client;

    if (client == NULL)
        return err_set(ERR_DENIED,
                       "this site does not require authentication, so nobody can manage webhooks "
                       "here; set access.required, or use millrace config on a node");
    if ((client->roles & ACCESS_ADMIN) == 0)
        return err_set(ERR_DENIED, "only an admin can manage webhooks");
    if (self->op == WEBHOOK_OP_TEST)
        request = (struct config_request){.op = CONFIG_TEST_FIRING,
                                          .prefix = slice_from_text(name_of(self->document))};
    self->phase = self->op == WEBHOOK_OP_TEST ? TESTING : READING;
    return leader_call_config(&self->call, env, &request, next);
}

static enum err take_listing(struct webhook_job *self, struct job_env *env, enum job_next *next)
{
    struct config_listing listing;
    enum err err = config_wire_get_listing(env->command.response, &listing);

    if (err != ERR_OK)
        return err;
    if (self->op == WEBHOOK_OP_LIST) {
        err = put_list(&listing.documents, &env->out);
    } else {
        self->phase = CHANGING;
        err = send_change(self, env, &listing.documents, next);
    }
    documents_fini(&listing.documents);
    return err;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct webhook_job *self = (struct webhook_job *)job;

    if (leader_call_is_in_flight(&self->call))
        return leader_call_continue(&self->call, env, ret_next);
    *ret_next = JOB_DONE;
    switch (self->phase) {
    case LOOKING_UP:
        self->phase = STARTING;
        *ret_next = leader_call_identify(env, self->op != WEBHOOK_OP_LIST);
        return ERR_OK;
    case STARTING:
        return start(self, env, ret_next);
    case READING:
        return take_listing(self, env, ret_next);
    case CHANGING:
        return put_outcome(self, env);
    case TESTING:
        break;
    }
    return put_test(env->command.response, &env->out);
}

static void free_job(struct job *job, struct job_env *env)
{
    struct webhook_job *self = (struct webhook_job *)job;

    (void)env;
    leader_call_fini(&self->call);
    explicit_bzero(self->text, self->text_size);
    free(self);
}

static enum err begin(struct webhook_job *self, const struct webhook_request *request)
{
    size_t name_max = self->op == WEBHOOK_OP_PUT ? WEBHOOK_FORM_NAME_MAX : RULE_WEBHOOK_NAME_MAX;
    struct slice name = slice_from_text(request->name), body = {self->text, request->body.size};

    if (self->op == WEBHOOK_OP_LIST)
        return ERR_OK;
    if (name.size > name_max || slice_contains(name, "/") || documents_check_name(name) != ERR_OK)
        return err_set(ERR_INVALID,
                       "the name of a webhook has up to %zu letters, digits, '.', '_' and '-', and "
                       "begins with a letter or a digit",
                       name_max);
    (void)snprintf(self->document, sizeof self->document, CONFIG_WEBHOOKS "%.*s",
                   RULE_WEBHOOK_NAME_MAX, request->name);
    if (body.size > 0)
        memcpy(self->text, request->body.data, body.size);
    return self->op == WEBHOOK_OP_PUT ? webhook_form_read(body, self->text + body.size, &self->form)
                                      : ERR_OK;
}

enum err webhook_job_new(const struct webhook_request *request, uint64_t *ret_bytes,
                         struct job **ret_job)
{
    struct webhook_job *self = calloc(1, sizeof *self + 2 * request->body.size);
    enum err err;

    if (self == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a request");
    self->job = (struct job){.step = step, .free = free_job};
    self->op = request->op;
    self->base = request->base;
    self->text_size = 2 * request->body.size;
    err = begin(self, request);
    if (err != ERR_OK) {
        free_job(&self->job, NULL);
        return err;
    }
    *ret_bytes = sizeof *self + 2 * self->text_size; /* The call has a copy. */
    *ret_job = &self->job;
    return ERR_OK;
}
