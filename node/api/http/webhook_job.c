#include "node/api/http/webhook_job.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/net/site_key.h"
#include "client/common/protocol/config_wire.h"
#include "client/common/protocol/level.h"
#include "client/common/protocol/service_call.h"
#include "node/rules/evaluate/rule_set.h"
#include "node/rules/notify/webhook_form.h"
#include "storage/base/clk.h"
#include "storage/text/quoted_text.h"

enum {
    RETRY_MS = 5000, /* It outlasts an election. */
    LOOKUPS_MAX = 5, /* Tests of a webhook that the leader may still be loading. */
    EDITS_MAX = 1 + WEBHOOK_SECRETS,
};

struct webhook_job {
    struct job job;
    enum { LOOKING_UP, CALLING, CALLED } phase;
    enum webhook_op op;
    bool has_read; /* `request` is the change that follows the read. */
    uint32_t lookups;
    uint64_t base, until_ns;
    char document[DOCUMENT_NAME_MAX + 1];
    struct webhook_form form;   /* It borrows from `text`. */
    struct bytes request, call; /* Owned: the payload, and the service call that has it. */
    size_t text_size;
    char text[]; /* The body, and as much again for its unescaped strings. */
};

static const char *name_of(const char *document)
{
    return document + strlen(CONFIG_WEBHOOKS);
}

static enum err set_request(struct webhook_job *self, const struct config_request *request)
{
    bytes_clear(&self->request);
    config_wire_put_request(request, &self->request);
    return self->request.failed ? err_set(ERR_NO_MEMORY, "no memory for a request") : ERR_OK;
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
 * belongs to something else, and is a conflict. */
static enum err add_secret(const struct webhook_job *self, const struct webhook_form *old,
                           enum webhook_secret secret, struct change *change)
{
    bool was_used = old != NULL && webhook_form_uses(old, secret);
    bool is_used = self->op == WEBHOOK_OP_PUT && webhook_form_uses(&self->form, secret);
    struct slice body = self->form.secrets[secret];

    if (is_used && !was_used && body.size == 0)
        return err_set(ERR_INVALID, "the %s is missing", webhook_form_key(secret));
    if (is_used == was_used && body.size == 0)
        return ERR_OK;
    webhook_form_secret_name(name_of(self->document), secret, change->secrets[secret]);
    change->edits[change->count++] = (struct config_edit){
        .edit = {.name = slice_from_text(change->secrets[secret]), .body = body, .drop = !is_used},
        .base = was_used ? CONFIG_ANY_BASE : 0};
    return ERR_OK;
}

static enum err plan_change(struct webhook_job *self, const struct documents *stored)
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
    for (enum webhook_secret secret = 0; secret < WEBHOOK_SECRETS && err == ERR_OK; secret++)
        err = add_secret(self, found == ERR_OK ? &form : NULL, secret, &change);
    if (self->op == WEBHOOK_OP_PUT)
        webhook_form_put(name_of(self->document), &self->form, &text);
    change.edits[0] = (struct config_edit){.edit = {.name = slice_from_text(self->document),
                                                    .body = bytes_text(&text),
                                                    .drop = self->op == WEBHOOK_OP_DROP},
                                           .base = self->base};
    if (err == ERR_OK)
        err = text.failed ? err_set(ERR_NO_MEMORY, "no memory for a webhook")
                          : set_request(self, &(struct config_request){.op = CONFIG_CHANGE,
                                                                       .edits = change.edits,
                                                                       .count = change.count});
    bytes_fini(&text);
    self->has_read = true;
    return err;
}

static enum err put_outcome(const struct webhook_job *self, struct slice payload, struct bytes *out)
{
    struct config_outcome outcome;
    enum err err = config_wire_get_outcome(payload, &outcome);

    if (err != ERR_OK)
        return err;
    if (outcome.result == CONFIG_CONFLICT)
        return err_set(ERR_SEQUENCE,
                       "someone else has changed this webhook, or a secret webhook-%s-* exists "
                       "already; choose another name, or drop that secret",
                       name_of(self->document));
    bytes_put_text(out, outcome.result == CONFIG_CHANGED ? "{\"changed\":true}\n"
                                                         : "{\"changed\":false}\n");
    return ERR_OK;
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

static enum err call_leader(struct webhook_job *self, struct job_env *env)
{
    const struct access_client *client = env->client;

    if (client == NULL)
        return err_set(ERR_DENIED,
                       "this site does not require authentication, so nobody can manage webhooks "
                       "here; set access.required, or use millrace config on a node");
    if ((client->roles & ACCESS_ADMIN) == 0)
        return err_set(ERR_DENIED, "only an admin can manage webhooks");
    if (env->level < LEVEL_DOCUMENTS)
        return err_set(ERR_VERSION,
                       "stored webhooks need feature level %d; upgrade all nodes, then run "
                       "millrace cluster finalize",
                       (int)LEVEL_DOCUMENTS);
    site_key_wipe(&self->call);
    service_call_put(&(struct service_call){.client = slice_from_text(client->name),
                                            .is_privileged = true,
                                            .payload = bytes_text(&self->request)},
                     &self->call);
    env->command = (struct job_command){
        .frame = FRAME_CONFIG, .message = bytes_text(&self->call), .database = {"", 0}};
    return self->call.failed ? err_set(ERR_NO_MEMORY, "no memory for a request") : ERR_OK;
}

static bool is_retried(struct webhook_job *self, enum err err)
{
    if (clk_now_ns() >= self->until_ns)
        return false;
    if (err == ERR_NOT_FOUND && self->op == WEBHOOK_OP_TEST)
        return ++self->lookups < LOOKUPS_MAX;
    return err == ERR_BUSY || err == ERR_UNAVAILABLE || err == ERR_NOT_LEADER;
}

static enum err take_response(struct webhook_job *self, struct job_env *env, enum job_next *next)
{
    enum err err = err_restore(&env->command.outcome);
    struct slice payload = env->command.response;
    struct config_listing listing;

    self->phase = CALLING;
    *next = is_retried(self, err) ? JOB_PAUSE : JOB_DONE;
    if (err != ERR_OK)
        return *next == JOB_PAUSE ? ERR_OK : err;
    if (self->op == WEBHOOK_OP_TEST)
        return put_test(payload, &env->out);
    if (self->has_read)
        return put_outcome(self, payload, &env->out);
    err = config_wire_get_listing(payload, &listing);
    if (err != ERR_OK)
        return err;
    if (self->op == WEBHOOK_OP_LIST) {
        err = put_list(&listing.documents, &env->out);
    } else {
        err = plan_change(self, &listing.documents);
        *next = JOB_MORE;
    }
    documents_fini(&listing.documents);
    return err;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct webhook_job *self = (struct webhook_job *)job;

    switch (self->phase) {
    case LOOKING_UP: /* A lookup also tells who the client is. */
        env->changes = self->op != WEBHOOK_OP_LIST;
        env->lookup = (struct job_lookup){0};
        self->until_ns = clk_now_ns() + RETRY_MS * NS_PER_MS;
        self->phase = CALLING;
        *ret_next = JOB_LOOKUP;
        return ERR_OK;
    case CALLING:
        self->phase = CALLED;
        *ret_next = JOB_COMMAND;
        return call_leader(self, env);
    case CALLED:
        break;
    }
    return take_response(self, env, ret_next);
}

static void free_job(struct job *job, struct job_env *env)
{
    struct webhook_job *self = (struct webhook_job *)job;

    (void)env;
    site_key_wipe(&self->call);
    site_key_wipe(&self->request);
    explicit_bzero(self->text, self->text_size);
    free(self);
}

static enum err begin(struct webhook_job *self, const struct webhook_request *request)
{
    struct config_request first = {.op = CONFIG_READ, .prefix = slice_from_text(CONFIG_WEBHOOKS)};
    size_t name_max = self->op == WEBHOOK_OP_PUT ? WEBHOOK_FORM_NAME_MAX : RULE_WEBHOOK_NAME_MAX;
    struct slice name = slice_from_text(request->name), body = {self->text, request->body.size};

    if (self->op == WEBHOOK_OP_LIST)
        return set_request(self, &first);
    if (name.size > name_max || slice_contains(name, "/") || documents_check_name(name) != ERR_OK)
        return err_set(ERR_INVALID,
                       "the name of a webhook has up to %zu letters, digits, '.', '_' and '-', and "
                       "begins with a letter or a digit",
                       name_max);
    (void)snprintf(self->document, sizeof self->document, CONFIG_WEBHOOKS "%.*s",
                   RULE_WEBHOOK_NAME_MAX, request->name);
    if (body.size > 0)
        memcpy(self->text, request->body.data, body.size);
    if (self->op == WEBHOOK_OP_PUT &&
        webhook_form_read(body, self->text + body.size, &self->form) != ERR_OK)
        return ERR_INVALID;
    if (self->op == WEBHOOK_OP_TEST)
        first = (struct config_request){.op = CONFIG_TEST_FIRING, .prefix = name};
    return set_request(self, &first);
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
    *ret_bytes = sizeof *self + 2 * self->text_size; /* The request and the call are copies. */
    *ret_job = &self->job;
    return ERR_OK;
}
