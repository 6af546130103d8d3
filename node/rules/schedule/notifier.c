#include "node/rules/schedule/notifier.h"

#include <inttypes.h>
#include <stdlib.h>

#include "node/rules/evaluate/rule_json.h"
#include "node/rules/notify/notifier_clock.h"
#include "node/rules/schedule/notifier_post.h"
#include "node/settings/secret_tls.h"
#include "node/worker/worker.h"
#include "storage/base/backoff.h"
#include "storage/base/log_line.h"

enum {
    PAUSE_MS = 250,
    PAUSE_MS_MAX = 10000,
    RETRY_AFTER_S_MAX = 60, /* Alerts are urgent, whatever a proxy requests. */
    CLOCK_CHECK_MS = 60000,
};

struct notifier {
    const struct options_alertmanager *options;
    struct rule_table *table;
    uint32_t position; /* In alertmanager.urls. */
    uint8_t bit;       /* Its bit in `unsent` and `sending` of each rule. */
    struct notifier_url url;
    struct secret_tls tls; /* Empty if the URL is http://. */
    struct ruler_receiver status;
    uint64_t next_ms, pause_ms;
    uint64_t resume_id;  /* The rule that was sent last. The next batch begins after it, */
    struct bytes resume; /* or within it, if this is not empty (rule_json.h). */
    struct bytes ended;  /* The resolved alerts of alarms that were dropped, as JSON. */
    uint32_t ended_count;
    bool escapes; /* It has rejected a name that is not classic. */
    struct notifier_clock clock;
    uint64_t heard_ms; /* When this leader last got a response; 0: never. */

    /* The current request. */
    struct notifier_post post;
    uint64_t deadline_ms;
    struct rule_json_receiver built; /* The moment at which it was built. */
    uint32_t alerts;
    uint32_t ended_sent; /* The `ended_count` when it was built. */
    uint32_t wait_s;     /* The response's Retry-After. */
    bool is_rejected;    /* A retry would not help. */
};

static uint32_t rule_count(const struct notifier *notifier)
{
    return notifier->table->set != NULL ? notifier->table->set->rule_count : 0;
}

static uint64_t steady_ms(void)
{
    return clk_boot_ns() / (uint64_t)NS_PER_MS;
}

static struct notifier_moment moment_of(const struct notifier *notifier)
{
    int64_t now_ns = site_time_now(&notifier->post.worker->node->time);

    return (struct notifier_moment){(now_ns > 0 ? now_ns : clk_wall_ns()) / NS_PER_MS, steady_ms()};
}

static struct rule_json_receiver receiver_of(const struct notifier *notifier)
{
    struct notifier_moment now = moment_of(notifier);

    return (struct rule_json_receiver){.position = notifier->position,
                                       .escapes = notifier->escapes,
                                       .now_ms = now.site_ms,
                                       .steady_ms = now.steady_ms,
                                       .shift_ms = notifier_clock_shift(&notifier->clock, now)};
}

struct alarm_receivers notifier_receivers(const struct options_alertmanager *options,
                                          const struct rule_run *run)
{
    struct alarm_receivers receivers = {.count = 0};
    const char *list = options->urls;
    struct slice url;

    for (; receivers.count < RULE_RECEIVERS_MAX && rule_set_next_entry(&list, &url);
         receivers.count++) {
        if (run->holds != NULL)
            receivers.released_ms[receivers.count] =
                alarm_hold_released(&run->holds[receivers.count], steady_ms());
    }
    return receivers;
}

/* ---- Dropped alarms ------------------------------------------------------------------------ */

static void forget_ended(struct notifier *notifier)
{
    bytes_fini(&notifier->ended);
    notifier->ended_count = notifier->ended_sent = 0;
}

void notifier_resolve_dropped(struct notifier *notifier, const struct rule_set *next)
{
    struct rule_json_receiver receiver = receiver_of(notifier);

    for (uint32_t i = 0; i < rule_count(notifier); i++) {
        const struct rule *rule = &notifier->table->set->rules[i];

        if (rule_set_is_alarm(rule) && rule_set_find(next, RULE_KEY_RULE, rule->id) == RULE_NONE)
            notifier->ended_count +=
                rule_json_resolve(notifier->table, i, &receiver, &notifier->ended);
    }
    if (notifier->ended.failed)
        forget_ended(notifier);
}

bool notifier_is_resolving(const struct notifier *notifier)
{
    return notifier->ended_count > 0;
}

/* ---- The end of a request ------------------------------------------------------------------ */

static bool has_unsent(const struct notifier *notifier)
{
    for (uint32_t i = 0; i < rule_count(notifier); i++) {
        if (notifier->table->rules[i].unsent & notifier->bit)
            return true;
    }
    return notifier->resume.size > 0 || notifier_is_resolving(notifier);
}

static void pause_requests(struct notifier *notifier)
{
    notifier->pause_ms = backoff_next(notifier->pause_ms, PAUSE_MS, PAUSE_MS_MAX);
    notifier->next_ms = worker_now_ms() + notifier->pause_ms;
}

static void restart_holds(struct notifier *notifier)
{
    for (uint32_t i = 0; i < rule_count(notifier); i++) {
        if (notifier->table->rules[i].holds != NULL)
            alarm_hold_restart(&notifier->table->rules[i].holds[notifier->position], steady_ms());
    }
}

static void note_outcome(struct notifier *notifier, enum err err)
{
    struct ruler_receiver *status = &notifier->status;

    if (err == ERR_OK) {
        if (status->error[0] != '\0')
            log_info("rules: %s accepts alerts again", status->url);
        status->error[0] = '\0';
        status->sent += notifier->alerts;
        status->progress.at_ms = worker_now_ms();
        notifier->pause_ms = 0;
        return;
    }
    /* A single failure is common on a poor link, where alarms would then never end. */
    if (status->error[0] != '\0' && !notifier->is_rejected)
        restart_holds(notifier);
    if (strcmp(status->error, err_detail()) != 0) {
        (void)snprintf(status->error, sizeof status->error, "%s", err_detail());
        log_warn("rules: could not send alerts to %s, and will retry: %s", status->url,
                 status->error);
    }
    status->failures++;
    pause_requests(notifier);
}

static enum err check(struct notifier_post *post, const struct http_transfer_response *response)
{
    struct notifier *notifier = CONTAINER_OF(post, struct notifier, post);
    bool has_wrong_times =
        notifier_clock_take(&notifier->clock, http_headers_date_s(response->head),
                            notifier->built.steady_ms, moment_of(notifier));
    enum err err;

    notifier->heard_ms = worker_now_ms();
    if (post->request.is_get) /* A proxy may let only alerts pass. */
        return has_unsent(notifier) ? ERR_CANCELED : ERR_OK;
    err = notifier_http_check(response);
    if (err == ERR_INVALID && !notifier->escapes && strstr(err_detail(), "invalid name") != NULL) {
        notifier->escapes = true;
        return ERR_CANCELED;
    }
    if (err == ERR_OK && has_wrong_times) {
        pause_requests(notifier); /* A load balancer may have servers with different clocks. */
        return ERR_CANCELED;
    }
    notifier->wait_s = err != ERR_OK ? http_headers_retry_after_s(response->head) : 0;
    notifier->is_rejected = err == ERR_INVALID;
    return err;
}

/* Mark the request's rules `unsent` again if it failed. Alerts that were rejected wait for their
 * next resend instead. */
static void done(struct notifier_post *post, enum err err)
{
    struct notifier *notifier = CONTAINER_OF(post, struct notifier, post);
    uint32_t wait_s = notifier->wait_s < RETRY_AFTER_S_MAX ? notifier->wait_s : RETRY_AFTER_S_MAX;
    uint64_t until_ms = worker_now_ms() + UINT64_C(1000) * wait_s;

    if (err != ERR_CANCELED)
        note_outcome(notifier, err);
    if (wait_s > 0 && until_ms > notifier->next_ms)
        notifier->next_ms = until_ms;
    if (post->request.is_get)
        return;
    if ((err == ERR_OK || notifier->is_rejected) && notifier->ended_sent == notifier->ended_count)
        forget_ended(notifier);
    for (uint32_t i = 0; i < rule_count(notifier); i++) {
        struct rule_run *run = &notifier->table->rules[i];

        if (!(run->sending & notifier->bit))
            continue;
        if (run->holds != NULL)
            (err == ERR_OK ? alarm_hold_accept : alarm_hold_fail)(&run->holds[notifier->position]);
        if (err != ERR_OK && !notifier->is_rejected) {
            run->unsent |= notifier->bit;
            bytes_fini(&notifier->resume);
        }
        run->sending &= (uint8_t)~notifier->bit;
    }
}

/* ---- The steps of a request ---------------------------------------------------------------- */

static void add_rule(struct notifier *notifier, uint32_t at)
{
    struct rule_run *run = &notifier->table->rules[at];
    struct bytes *body = &notifier->post.request.body;

    if (run->holds == NULL && rule_set_is_alarm(&notifier->table->set->rules[at])) {
        run->holds = calloc(RULE_RECEIVERS_MAX, sizeof *run->holds);
        body->failed |= run->holds == NULL;
    }
    run->sending |= notifier->bit;
    if (run->holds != NULL && notifier->resume.size == 0)
        alarm_hold_begin(&run->holds[notifier->position], run->known_ms);
    notifier->alerts +=
        rule_json_notify(notifier->table, at, &notifier->built, &notifier->resume, body);
    if (run->holds != NULL && notifier->resume.size == 0)
        alarm_hold_finish(&run->holds[notifier->position], notifier->built.steady_ms);
    notifier->resume_id = notifier->table->set->rules[at].id;
}

static void build_body(struct notifier *notifier)
{
    uint32_t count = rule_count(notifier), at = 0;

    bytes_put_u8(&notifier->post.request.body, '[');
    /* These come first, since an edited alarm may fire again with the same labels. */
    bytes_put(&notifier->post.request.body, notifier->ended.data, notifier->ended.size);
    notifier->alerts += notifier->ended_sent = notifier->ended_count;
    while (at < count && notifier->table->set->rules[at].id != notifier->resume_id)
        at++;
    if (at < count && notifier->resume.size > 0)
        add_rule(notifier, at);
    else
        bytes_fini(&notifier->resume);
    for (uint32_t i = 1; i <= count && notifier->post.request.body.size < RULE_JSON_BATCH_BYTES;
         i++) {
        struct rule_run *run = &notifier->table->rules[(at + i) % count];

        if (run->unsent & notifier->bit) {
            run->unsent &= (uint8_t)~notifier->bit;
            add_rule(notifier, (at + i) % count);
        }
    }
    bytes_put_u8(&notifier->post.request.body, ']');
}

static enum err build(struct notifier_post *post)
{
    struct notifier *notifier = CONTAINER_OF(post, struct notifier, post);

    notifier->built = receiver_of(notifier);
    if (post->request.is_get)
        return notifier_http_prepare(notifier->options, &notifier->url, &post->request);
    /* Add the unsent rules to the body until it is full. The search starts after the rule that was
     * sent last, so that a rule with many alerts cannot starve the others. */
    build_body(notifier);
    if (post->request.body.failed)
        return err_set(ERR_NO_MEMORY, "no memory for a request");
    notifier->is_rejected = notifier->alerts == 0; /* A retry would find nothing either. */
    if (notifier->is_rejected)
        return ERR_CANCELED;
    return notifier_http_prepare(notifier->options, &notifier->url, &post->request);
}

/* Whether the clock may have been set since the last response, so that its warning is outdated.
 * A failed request for the status is retried too, since only a response clears its error. */
static bool is_clock_due(const struct notifier *notifier, uint64_t now_ms)
{
    if (notifier->post.request.is_get && notifier->status.error[0] != '\0')
        return true;
    return llabs(notifier->status.shift_ms) > NOTIFIER_CLOCK_WARNING_MS &&
           now_ms >= notifier->heard_ms + CLOCK_CHECK_MS;
}

bool notifier_is_idle(const struct notifier *notifier)
{
    return notifier_post_is_idle(&notifier->post);
}

void notifier_tick(struct notifier *notifier, bool is_active, uint64_t now_ms)
{
    struct ruler_progress *progress = &notifier->status.progress;
    bool was_idle = progress->is_idle || progress->at_ms == 0;

    progress->is_idle = !is_active || (!notifier->post.is_open && !has_unsent(notifier));
    progress->at_ms = was_idle || progress->is_idle ? now_ms : progress->at_ms;
    progress->timeout_ms = notifier->options->timeout_ms;
    if (!is_active) {
        notifier_post_end(&notifier->post, ERR_CANCELED);
        forget_ended(notifier);
        notifier->status.error[0] = '\0';
        notifier->next_ms = notifier->pause_ms = notifier->heard_ms = 0;
        notifier->clock = (struct notifier_clock){.has_date = false};
        notifier->status.shift_ms = 0;
        notifier->escapes = false;
        return;
    }
    notifier->status.shift_ms = receiver_of(notifier).shift_ms;
    if (notifier->post.is_open && now_ms > notifier->deadline_ms)
        notifier_post_end(&notifier->post,
                          err_set(ERR_TIMEOUT,
                                  "no response within alertmanager.timeout (%" PRIu32 " ms)",
                                  notifier->options->timeout_ms));
    if (!notifier_is_idle(notifier) || now_ms < notifier->next_ms ||
        !(has_unsent(notifier) || is_clock_due(notifier, now_ms)))
        return;
    notifier->post.request.is_get = notifier->heard_ms == 0 || !has_unsent(notifier);
    notifier->deadline_ms = now_ms + notifier->options->timeout_ms;
    notifier->alerts = notifier->wait_s = 0;
    notifier->is_rejected = false;
    notifier_post_start(&notifier->post, notifier->tls.tls);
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
    struct notifier_request request = {.url = {0}};
    enum err err = notifier_http_url(url, &notifier->url);

    if (err != ERR_OK)
        return err_wrap(err, "alertmanager.urls");
    memcpy(notifier->status.url, url.data, url.size);
    err = notifier_http_prepare(options, &notifier->url, &request);
    notifier_http_wipe(&request);
    if (err == ERR_OK)
        err = http_transfer_load();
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
    static const struct notifier_post_ops ops = {.build = build, .check = check, .done = done};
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
        notifier->post.worker = worker;
        notifier->post.ops = &ops;
        notifier->table = table;
        notifier->position = *count;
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
    bytes_fini(&notifier->ended);
    secret_tls_close(&notifier->tls);
    free(notifier);
}
