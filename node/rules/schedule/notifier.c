#include "node/rules/schedule/notifier.h"

#include <inttypes.h>
#include <stdlib.h>

#include "client/common/net/conn.h"
#include "client/common/net/resolve.h"
#include "node/cluster/routing/router.h"
#include "node/rules/evaluate/rule_json.h"
#include "node/rules/schedule/notifier_http.h"
#include "node/settings/secret_tls.h"
#include "node/worker/worker.h"
#include "storage/base/backoff.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"

enum {
    PAUSE_MS = 250,
    PAUSE_MS_MAX = 10000,
    RETRY_AFTER_S_MAX = 60, /* Alerts are urgent, whatever a proxy requests. */
};

struct notifier {
    const struct options_alertmanager *options;
    struct worker *worker;
    struct rule_table *table;
    uint8_t bit; /* Its bit in `unsent` and `sending` of each rule. */
    struct notifier_url url;
    struct secret_tls tls; /* Empty if the URL is http://. */
    struct ruler_receiver status;
    uint64_t next_ms, pause_ms;
    uint64_t resume_id;  /* The rule that was sent last. The next batch begins after it, */
    struct bytes resume; /* or within it, if this is not empty (rule_json.h). */

    /* The current request. The next one waits until this one is no longer resolving, connected or
     * confirming. */
    bool is_open; /* Its outcome is not known yet. */
    bool is_resolving, is_connected, is_confirming;
    uint64_t deadline_ms;
    struct resolve resolve;
    struct conn conn;
    struct conn_write write;
    struct bytes head, body;
    uint32_t alerts;
    char response[NOTIFIER_RESPONSE_MAX];
    size_t response_size;
};

struct confirmation {
    struct order_request request; /* First, so that both are freed together. */
    struct notifier *notifier;
    uint64_t began_ns; /* clk_boot_ns() */
};

static uint32_t rule_count(const struct notifier *notifier)
{
    return notifier->table->set != NULL ? notifier->table->set->rule_count : 0;
}

/* ---- The end of a request ------------------------------------------------------------------ */

static void note_outcome(struct notifier *notifier, enum err err)
{
    struct ruler_receiver *status = &notifier->status;

    if (err == ERR_OK) {
        if (status->error[0] != '\0')
            log_info("rules: %s accepts alerts again", status->url);
        status->error[0] = '\0';
        status->sent += notifier->alerts;
        notifier->pause_ms = 0;
        return;
    }
    if (strcmp(status->error, err_detail()) != 0) {
        (void)snprintf(status->error, sizeof status->error, "%s", err_detail());
        log_warn("rules: could not send alerts to %s, and will retry: %s", status->url,
                 status->error);
    }
    status->failures++;
    notifier->pause_ms = backoff_next(notifier->pause_ms, PAUSE_MS, PAUSE_MS_MAX);
    notifier->next_ms = worker_now_ms() + notifier->pause_ms;
}

/* End the request, and mark its rules `unsent` again if it failed. Alerts that were rejected wait
 * for their next resend instead. ERR_CANCELED does not count as a failure of the Alertmanager. */
static void end_request(struct notifier *notifier, enum err err, bool is_rejected)
{
    if (!notifier->is_open)
        return;
    notifier->is_open = false;
    if (err != ERR_CANCELED)
        note_outcome(notifier, err);
    for (uint32_t i = 0; i < rule_count(notifier); i++) {
        struct rule_run *run = &notifier->table->rules[i];

        if (err != ERR_OK && !is_rejected && (run->sending & notifier->bit)) {
            run->unsent |= notifier->bit;
            bytes_fini(&notifier->resume);
        }
        run->sending &= (uint8_t)~notifier->bit;
    }
    if (notifier->is_resolving)
        resolve_cancel(&notifier->resolve);
    if (notifier->is_connected)
        conn_close(&notifier->conn);
}

static void fail(struct notifier *notifier, enum err err)
{
    if (err != ERR_OK)
        end_request(notifier, err, false);
}

/* ---- The connection ------------------------------------------------------------------------ */

static struct notifier *notifier_of(struct conn *conn)
{
    return CONTAINER_OF(conn, struct notifier, conn);
}

static void give_buffer(struct conn *conn, uint8_t **ret_buffer, size_t *ret_size)
{
    struct notifier *notifier = notifier_of(conn);

    *ret_buffer = (uint8_t *)notifier->response + notifier->response_size;
    *ret_size = sizeof notifier->response - notifier->response_size;
}

static void check_response(struct notifier *notifier, bool is_complete)
{
    uint32_t wait_s;
    uint64_t until_ms;
    enum err err = notifier_http_check((struct slice){notifier->response, notifier->response_size},
                                       is_complete, &wait_s);

    if (err == ERR_END || !notifier->is_open)
        return;
    end_request(notifier, err, err == ERR_INVALID);
    until_ms = worker_now_ms() +
               UINT64_C(1000) * (wait_s < RETRY_AFTER_S_MAX ? wait_s : RETRY_AFTER_S_MAX);
    if (wait_s > 0 && until_ms > notifier->next_ms)
        notifier->next_ms = until_ms;
}

static void take_bytes(struct conn *conn, const uint8_t *bytes, size_t size)
{
    struct notifier *notifier = notifier_of(conn);

    (void)bytes;
    notifier->response_size += size;
    check_response(notifier, notifier->response_size == sizeof notifier->response);
}

static void ended(struct conn *conn, enum err err)
{
    struct notifier *notifier = notifier_of(conn);

    if (err == ERR_END || notifier->response_size > 0)
        check_response(notifier, true);
    else
        fail(notifier, err);
}

static void closed(struct conn *conn)
{
    struct notifier *notifier = notifier_of(conn);

    notifier->is_connected = false;
    if (notifier->head.size > 0)
        explicit_bzero(notifier->head.data, notifier->head.size);
    bytes_fini(&notifier->head);
    bytes_fini(&notifier->body);
    notifier->worker->closing--;
}

static void written(struct conn_write *write, enum err err)
{
    fail(CONTAINER_OF(write, struct notifier, write), err);
}

/* ---- The steps of a request ---------------------------------------------------------------- */

static void add_rule(struct notifier *notifier, uint32_t at)
{
    notifier->table->rules[at].sending |= notifier->bit;
    notifier->alerts += rule_json_notify(notifier->table, at, &notifier->resume, &notifier->body);
    notifier->resume_id = notifier->table->set->rules[at].id;
}

static void build_body(struct notifier *notifier)
{
    uint32_t count = rule_count(notifier), at = 0;

    bytes_put_u8(&notifier->body, '[');
    while (at < count && notifier->table->set->rules[at].id != notifier->resume_id)
        at++;
    if (at < count && notifier->resume.size > 0)
        add_rule(notifier, at);
    else
        bytes_fini(&notifier->resume);
    for (uint32_t i = 1; i <= count && notifier->body.size < RULE_JSON_BATCH_BYTES; i++) {
        struct rule_run *run = &notifier->table->rules[(at + i) % count];

        if (run->unsent & notifier->bit) {
            run->unsent &= (uint8_t)~notifier->bit;
            add_rule(notifier, (at + i) % count);
        }
    }
    bytes_put_u8(&notifier->body, ']');
}

static enum err send_request(struct notifier *notifier)
{
    struct bytes *head = &notifier->head, *body = &notifier->body;
    enum err err;

    /* Add the unsent rules to the body until it is full. The search starts after the rule that was
     * sent last, so that a rule with many alerts cannot starve the others. */
    DCHECK(notifier->is_connected);
    build_body(notifier);
    if (body->failed)
        return err_set(ERR_NO_MEMORY, "no memory for a request");
    if (notifier->alerts == 0) {
        end_request(notifier, ERR_CANCELED, true); /* A retry would find nothing either. */
        return ERR_OK;
    }
    err = notifier_http_head(notifier->options, &notifier->url, body->size, head);
    if (err != ERR_OK)
        return err;
    conn_read(&notifier->conn, true);
    return conn_write(&notifier->conn, &notifier->write,
                      (uv_buf_t[]){{.base = (char *)head->data, .len = head->size},
                                   {.base = (char *)body->data, .len = body->size}},
                      2, written);
}

static void confirmed(struct route *route)
{
    struct confirmation *confirmation = (struct confirmation *)route;
    struct notifier *notifier = confirmation->notifier;
    /* After a pause, the quorum's responses may be older than the election of a successor. */
    bool leads = route->answer.code == ERR_OK &&
                 (clk_boot_ns() - confirmation->began_ns) / (uint64_t)NS_PER_MS <
                     notifier->worker->node->options.raft.election_ms;

    router_free_order(&confirmation->request);
    notifier->is_confirming = false;
    if (notifier->is_open)
        fail(notifier, leads ? send_request(notifier) : ERR_CANCELED);
}

static void connected(struct conn *conn, enum err err)
{
    struct notifier *notifier = notifier_of(conn);
    struct confirmation *confirmation;

    fail(notifier, err == ERR_VERSION ? err_wrap(err, "this port does not seem to use TLS") : err);
    if (!notifier->is_open)
        return;
    confirmation = calloc(1, sizeof *confirmation);
    if (confirmation == NULL) {
        fail(notifier, err_set(ERR_NO_MEMORY, "no memory for a request"));
        return;
    }
    confirmation->notifier = notifier;
    confirmation->began_ns = clk_boot_ns();
    confirmation->request.route =
        (struct route){.kind = ROUTE_ORDER, .origin = notifier->worker, .done = confirmed};
    confirmation->request.frame = FRAME_RULES;
    confirmation->request.local_only = true;
    notifier->is_confirming = true;
    router_order(notifier->worker, &confirmation->request);
}

static void resolved(struct resolve *resolve, enum err err, const struct sockaddr *address)
{
    static const struct conn_events events = {
        .room = give_buffer, .read = take_bytes, .end = ended, .closed = closed};
    struct notifier *notifier = CONTAINER_OF(resolve, struct notifier, resolve);

    notifier->is_resolving = false;
    fail(notifier, err);
    if (!notifier->is_open) {
        notifier->worker->closing--;
        return;
    }
    notifier->is_connected = true;
    conn_init(&notifier->conn, &notifier->worker->loop, &events);
    err = conn_encrypt(&notifier->conn, notifier->tls.tls);
    fail(notifier, err == ERR_OK ? conn_connect(&notifier->conn, address, connected) : err);
}

static bool has_unsent(const struct notifier *notifier)
{
    for (uint32_t i = 0; i < rule_count(notifier); i++) {
        if (notifier->table->rules[i].unsent & notifier->bit)
            return true;
    }
    return notifier->resume.size > 0;
}

bool notifier_is_idle(const struct notifier *notifier)
{
    return !notifier->is_resolving && !notifier->is_connected && !notifier->is_confirming;
}

void notifier_tick(struct notifier *notifier, bool is_active, uint64_t now_ms)
{
    if (!is_active) {
        fail(notifier, ERR_CANCELED);
        notifier->status.error[0] = '\0';
        notifier->next_ms = notifier->pause_ms = 0;
        return;
    }
    if (notifier->is_open && now_ms > notifier->deadline_ms)
        fail(notifier,
             err_set(ERR_TIMEOUT, "no response within alertmanager.timeout (%" PRIu32 " ms)",
                     notifier->options->timeout_ms));
    if (!notifier_is_idle(notifier) || now_ms < notifier->next_ms || !has_unsent(notifier))
        return;
    DCHECK(!notifier->is_open);
    notifier->is_open = notifier->is_resolving = true;
    notifier->deadline_ms = now_ms + notifier->options->timeout_ms;
    notifier->alerts = 0;
    notifier->response_size = 0;
    notifier->worker->closing++; /* The worker must outlast the lookup and the connection. */
    resolve_start(&notifier->resolve, &notifier->worker->loop, notifier->url.host,
                  notifier->url.port, resolved);
}

const struct ruler_receiver *notifier_status(const struct notifier *notifier)
{
    return &notifier->status;
}

/* ---- Life cycle ---------------------------------------------------------------------------- */

static void report_keys(enum err err, const struct tls_keys *keys)
{
    if (err == ERR_OK)
        log_info("rules: reloaded the TLS files for %s", keys->host);
    else
        log_every(60000, LOG_ERROR, "rules: the previous TLS files for %s remain in use: %s",
                  keys->host, err_detail());
}

static const char *given(const char *text)
{
    return text[0] == '\0' ? NULL : text;
}

static enum err prepare(struct notifier *notifier, struct slice url)
{
    const struct options_alertmanager *options = notifier->options;
    const struct tls_options tls = {.files = {.cert = given(options->tls_cert),
                                              .key = given(options->tls_key),
                                              .ca = given(options->tls_ca),
                                              .host = notifier->url.host},
                                    .report = report_keys};
    struct bytes head = {0};
    enum err err = notifier_http_url(url, &notifier->url);

    if (err != ERR_OK)
        return err_wrap(err, "alertmanager.urls");
    memcpy(notifier->status.url, url.data, url.size);
    err = notifier_http_head(options, &notifier->url, 0, &head);
    bytes_fini(&head);
    if (err == ERR_OK && (tls.files.cert == NULL) != (tls.files.key == NULL))
        err = err_set(ERR_INVALID, "set both tls_cert and tls_key, or neither");
    if (err == ERR_OK && notifier->url.tls)
        err = secret_tls_open(&notifier->tls, &tls);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "alertmanager");
}

enum err notifier_open(const struct options_alertmanager *options, struct worker *worker,
                       struct rule_table *table, struct notifier *notifiers[RULE_RECEIVERS_MAX],
                       uint32_t *count)
{
    const char *list = options->urls;
    struct slice url;
    enum err err = ERR_OK;

    while (err == ERR_OK && rule_set_next_entry(&list, &url)) {
        struct notifier *notifier;

        if (*count == RULE_RECEIVERS_MAX)
            return err_set(ERR_INVALID, "alertmanager.urls: more than %d URLs", RULE_RECEIVERS_MAX);
        notifier = calloc(1, sizeof *notifier);
        if (notifier == NULL)
            return err_set(ERR_NO_MEMORY, "no memory for alertmanager.urls");
        notifier->options = options;
        notifier->worker = worker;
        notifier->table = table;
        notifier->bit = (uint8_t)(1U << *count);
        notifiers[(*count)++] = notifier;
        err = prepare(notifier, url);
    }
    return err;
}

enum err notifier_check(const struct options_alertmanager *options)
{
    bool is_basic = options->user[0] != '\0';
    const char *list = options->urls;
    struct notifier_url parsed;
    struct slice url;

    for (uint32_t count = 0; rule_set_next_entry(&list, &url); count++) {
        if (count == RULE_RECEIVERS_MAX)
            return err_set(ERR_INVALID, "alertmanager.urls: more than %d URLs", RULE_RECEIVERS_MAX);
        if (notifier_http_url(url, &parsed) != ERR_OK)
            return err_wrap(ERR_INVALID, "alertmanager.urls");
    }
    if (is_basic != (options->password_file[0] != '\0') ||
        (is_basic && options->token_file[0] != '\0'))
        return err_set(ERR_INVALID, "alertmanager: set either user and password, or token");
    if ((options->tls_cert[0] == '\0') != (options->tls_key[0] == '\0'))
        return err_set(ERR_INVALID, "alertmanager: set both tls_cert and tls_key, or neither");
    return ERR_OK;
}

void notifier_free(struct notifier *notifier)
{
    bytes_fini(&notifier->resume);
    secret_tls_close(&notifier->tls);
    free(notifier);
}
