#include "node/rules/schedule/webhook_sender.h"

#include <inttypes.h>
#include <stdlib.h>

#include "node/cluster/meta/meta.h"
#include "node/rules/notify/webhook_config.h"
#include "node/rules/schedule/notifier_post.h"
#include "node/settings/secret_tls.h"
#include "node/worker/worker.h"
#include "storage/base/backoff.h"
#include "storage/base/log_line.h"

enum {
    SLOTS = 4,     /* For messages. One more is for the test alert. */
    SLOW_MS = 500, /* After this time, a request no longer holds up others. */
    PAUSE_MS = 100,
    PAUSE_MS_MAX = 10000,
    RETRY_AFTER_S_MAX = 60, /* Alerts are urgent, whatever a proxy requests. */
    CHECK_MS = 2000,
    JOINED_MAX = 256, /* Messages in one request. */
    /* After so many requests with status 429, a rule loses its turn, in case only it is limited. */
    TURN_REQUESTS_MAX = 8,
    SHOWN_BYTES_MAX = 16384,
    TEST_MS_MAX = 8000, /* A node that has forwarded the test waits for 10 s. */
};

/* What one request needs. */
struct slot {
    struct notifier_post post;
    struct webhook_sender *sender;
    struct notifier_url url;
    struct secret_tls tls;
    uint64_t tls_digest; /* Of what `tls` was opened for. */
    uint64_t began_ms;
    uint32_t timeout_ms;
    uint64_t rule;
    uint64_t episodes[JOINED_MAX];
    uint32_t episode_count;
    bool is_retry;
    bool has_response;
    uint32_t wait_s;            /* The response's Retry-After. */
    struct order_request *test; /* The client that waits for this test. */
    struct bytes shown;         /* Owned: the start of the test's response. */
};

struct webhook_sender {
    struct worker *worker;
    const char *name;
    struct webhook_queue *queue;
    struct rule_set *set;         /* The sender holds a reference. */
    struct webhook_target target; /* It has no URL if the set lacks the webhook. */
    bool is_running;
    struct slot slots[SLOTS + 1];
    uint64_t pause_ms; /* It doubles while the receiver is down. */
    uint64_t retry_ms; /* No failed message is repeated before this time. */
    uint64_t hold_ms;  /* No message at all is sent before this time. */
    uint64_t check_ms; /* When the secrets are checked again. */
    uint32_t limited;  /* Requests in a row that got status 429. */
    bool joins;        /* That has happened since the queue was last empty. */
    uint64_t delivered, failures;
    uint64_t progress_ms;             /* When a message was last delivered, or none waited. */
    char error[ERR_DETAIL_MAX];       /* Of the last request that failed. */
    char setup_error[ERR_DETAIL_MAX]; /* Why no request can be built, or "". */
};

static bool has_target(const struct webhook_sender *sender)
{
    return sender->target.keys[WEBHOOK_URL] != NULL;
}

/* ---- Preparing a request ------------------------------------------------------------------- */

/* Open the slot's TLS files, unless they are open for the same host and versions of secrets. */
static enum err open_tls(struct slot *slot)
{
    const struct node *node = slot->sender->worker->node;
    struct tls_options options = {.files.host = slot->url.host};
    const char **files[SECRET_TLS_FILES] = {&options.files.ca, &options.files.cert,
                                            &options.files.key};
    char paths[SECRET_TLS_FILES][2 * OPTIONS_PATH_MAX];
    uint64_t digest = key_hash(slot->url.host, strlen(slot->url.host));

    for (int i = 0; i < SECRET_TLS_FILES; i++) {
        const struct yaml_node *value = slot->sender->target.keys[WEBHOOK_TLS_CA + i];
        const struct document *stored;
        uint64_t parts[] = {digest, 0, 0};

        if (value != NULL) {
            (void)snprintf(paths[i], sizeof paths[i], DOCUMENT_SECRETS "%s",
                           value->items[1]->text.data);
            stored = documents_find(&meta_state(node->meta)->documents, slice_from_text(paths[i]));
            parts[1] = key_hash(paths[i], strlen(paths[i]));
            parts[2] = stored != NULL ? stored->version : 0;
            webhook_message_secret_path(node->options.node.secrets_dir, value, paths[i]);
            *files[i] = paths[i];
        }
        digest = key_hash(parts, sizeof parts);
    }
    if (slot->tls.tls != NULL && slot->tls_digest == digest)
        return ERR_OK;
    secret_tls_close(&slot->tls);
    slot->tls_digest = digest;
    return secret_tls_open(&slot->tls, &options);
}

static enum err put_message(const struct webhook_sender *sender, struct webhook_message message,
                            struct notifier_request *request, struct notifier_url *ret_url)
{
    message.receiver = sender->name;
    message.secrets_dir = sender->worker->node->options.node.secrets_dir;
    message.set = sender->set;
    return webhook_message_put(&sender->target, &message, request, ret_url);
}

static enum err prepare(struct slot *slot, struct webhook_message message)
{
    struct webhook_sender *sender = slot->sender;
    enum err err;

    slot->has_response = false;
    slot->wait_s = 0;
    slot->began_ms = worker_now_ms();
    slot->timeout_ms = sender->target.timeout_ms;
    err = put_message(sender, message, &slot->post.request, &slot->url);
    if (err == ERR_OK)
        err = http_transfer_load();
    if (err == ERR_OK && slot->url.tls)
        err = open_tls(slot);
    if (err != ERR_OK)
        notifier_http_wipe(&slot->post.request);
    return err;
}

static enum err prepare_test(struct slot *slot, bool is_resolved)
{
    struct webhook_message message = {.rule = 0};
    int64_t now_ms = site_time_now(&slot->sender->worker->node->time) / NS_PER_MS;

    webhook_message_make_test(&message, is_resolved, now_ms > 0 ? now_ms : 1);
    return prepare(slot, message);
}

static void start(struct slot *slot)
{
    notifier_post_start(&slot->post, slot->url.tls ? slot->tls.tls : NULL);
}

void webhook_sender_check(struct webhook_sender *sender, uint64_t now_ms)
{
    struct slot *slot = &sender->slots[0];
    const char *error;

    if (!has_target(sender) || now_ms < sender->check_ms || !notifier_post_is_idle(&slot->post))
        return;
    sender->check_ms = now_ms + CHECK_MS;
    error = prepare_test(slot, false) == ERR_OK ? "" : err_detail();
    notifier_http_wipe(&slot->post.request);
    if (strcmp(error, sender->setup_error) == 0)
        return;
    (void)snprintf(sender->setup_error, sizeof sender->setup_error, "%s", error);
    if (sender->setup_error[0] != '\0')
        log_error("rules: webhook %s cannot be used: %s", sender->name, sender->setup_error);
}

/* ---- Outcomes ------------------------------------------------------------------------------ */

static void show(struct slot *slot, struct slice part)
{
    size_t left = SHOWN_BYTES_MAX - slot->shown.size;

    bytes_put(&slot->shown, part.data, part.size < left ? part.size : left);
}

static enum err check(struct notifier_post *post, const struct http_transfer_response *response)
{
    struct slot *slot = CONTAINER_OF(post, struct slot, post);
    uint32_t wait_s = response->status / 100 != 2 ? http_headers_retry_after_s(response->head) : 0;

    slot->has_response = true;
    slot->wait_s = wait_s < RETRY_AFTER_S_MAX ? wait_s : RETRY_AFTER_S_MAX;
    if (slot->test != NULL) {
        show(slot, response->head);
        show(slot, response->body);
    }
    return webhook_message_check(&slot->sender->target, bytes_text(&post->request.body), response);
}

/* Errors of TLS name the host, which is the secret part of some URLs. */
static void note_error(struct slot *slot)
{
    struct webhook_sender *sender = slot->sender;
    const char *detail = err_detail(), *host = slot->url.host;
    const char *found = slot->has_response || host[0] == '\0' ? NULL : strstr(detail, host);
    char error[ERR_DETAIL_MAX];

    (void)snprintf(error, sizeof error, "%.*s%s",
                   (int)(found != NULL ? (size_t)(found - detail) : strlen(detail)), detail,
                   found != NULL ? "the URL's host" : "");
    if (strcmp(error, sender->error) != 0)
        log_every(1000, LOG_WARN, "rules: could not deliver to webhook %s, and will retry: %s",
                  sender->name, error);
    memcpy(sender->error, error, sizeof error);
}

static enum webhook_outcome outcome_of(const struct slot *slot, enum err err)
{
    if (err == ERR_OK || err == ERR_CANCELED)
        return err == ERR_OK ? WEBHOOK_DELIVERED : WEBHOOK_CANCELED;
    if (!slot->has_response)
        return WEBHOOK_FAILED;
    return err == ERR_INVALID     ? WEBHOOK_REJECTED
           : err == ERR_NOT_FOUND ? WEBHOOK_DOUBTED
           : err == ERR_BUSY      ? WEBHOOK_LIMITED
                                  : WEBHOOK_FAILED;
}

static void end_message(struct slot *slot, enum err err)
{
    struct webhook_sender *sender = slot->sender;
    uint64_t now_ms = worker_now_ms(), wait_ms = UINT64_C(1000) * slot->wait_s;
    bool is_down = !slot->has_response || err == ERR_UNAVAILABLE || err == ERR_BUSY;
    enum webhook_outcome outcome = outcome_of(slot, err);

    if (outcome == WEBHOOK_DELIVERED) {
        sender->delivered += slot->episode_count;
        sender->progress_ms = now_ms;
        sender->pause_ms = sender->retry_ms = sender->limited = 0;
        webhook_queue_wake(sender->queue);
    } else if (outcome == WEBHOOK_CANCELED) {
        sender->hold_ms = now_ms + PAUSE_MS;
    } else {
        note_error(slot);
        sender->failures++;
        sender->pause_ms =
            is_down ? backoff_next(sender->pause_ms, PAUSE_MS, PAUSE_MS_MAX) : PAUSE_MS;
        sender->retry_ms = now_ms + (wait_ms > sender->pause_ms ? wait_ms : sender->pause_ms);
    }
    if (outcome == WEBHOOK_LIMITED) {
        sender->hold_ms = sender->retry_ms;
        sender->joins = true;
        if (++sender->limited % TURN_REQUESTS_MAX != 0)
            sender->queue->turn = slot->rule;
    }
    for (uint32_t i = 0; i < slot->episode_count; i++)
        webhook_queue_end(sender->queue, slot->episodes[i], outcome, now_ms);
}

static void end_test(struct slot *slot, enum err err)
{
    struct order_request *request = slot->test;
    struct worker *worker = slot->sender->worker;

    slot->test = NULL;
    bytes_clear(&request->answer);
    if (err != ERR_CANCELED) {
        bytes_put_slice(&request->answer, slice_from_text(err == ERR_OK ? "" : err_detail()));
        bytes_put_slice(&request->answer, bytes_text(&slot->shown));
    }
    bytes_fini(&slot->shown);
    if (err == ERR_CANCELED || request->answer.failed) {
        router_fail(worker, &request->route,
                    err_set(ERR_UNAVAILABLE, "the test was interrupted; retry"), PAUSE_MS);
        return;
    }
    request->route.answer.code = ERR_OK;
    router_answer(worker, &request->route);
}

static void done(struct notifier_post *post, enum err err)
{
    struct slot *slot = CONTAINER_OF(post, struct slot, post);

    (slot->test != NULL ? end_test : end_message)(slot, err);
}

/* ---- Sending ------------------------------------------------------------------------------- */

static struct webhook_message message_of(const struct webhook_episode *episode)
{
    return (struct webhook_message){
        .rule = episode->rule,
        .labels = episode->labels,
        .annotations = episode->annotations,
        .value = episode->value,
        .fired_ms = episode->fired_ms,
        .resolved_ms = episode->stage == WEBHOOK_RESOLVED ? episode->resolved_ms : 0};
}

/* Add the other messages of a rule that fit into the request for its first one. */
static void join_others(struct slot *slot, const struct webhook_episode *first)
{
    struct webhook_sender *sender = slot->sender;
    const struct webhook_episode *each;

    for (uint32_t tried = 1, at = 0;
         tried < JOINED_MAX &&
         (each = webhook_queue_choose_alike(sender->queue, first, &at)) != NULL;
         tried++) {
        struct notifier_request other = {.url = {0}};
        struct notifier_url url;

        if (put_message(sender, message_of(each), &other, &url) == ERR_OK &&
            webhook_message_join(&slot->post.request, &other))
            slot->episodes[slot->episode_count++] = each->id;
        else
            webhook_queue_end(sender->queue, each->id, WEBHOOK_CANCELED, 0);
        notifier_http_wipe(&other);
    }
}

static void send_episode(struct slot *slot, const struct webhook_episode *episode)
{
    enum err err = prepare(slot, message_of(episode));

    slot->rule = episode->rule;
    slot->episodes[0] = episode->id;
    slot->episode_count = 1;
    slot->is_retry = episode->failures > 0;
    if (err != ERR_OK) {
        end_message(slot, err);
        return;
    }
    if (slot->sender->joins && webhook_message_can_join(&slot->sender->target))
        join_others(slot, episode);
    start(slot);
}

static void send_next(struct webhook_sender *sender)
{
    uint64_t now_ms = worker_now_ms();
    bool may_retry = now_ms >= sender->retry_ms;
    const struct webhook_episode *episode;
    struct slot *idle = NULL;

    for (struct slot *slot = sender->slots; slot < sender->slots + SLOTS; slot++) {
        if (slot->post.is_open && now_ms < slot->began_ms + SLOW_MS)
            return;
        may_retry &= !(slot->post.is_open && slot->is_retry);
        if (idle == NULL && notifier_post_is_idle(&slot->post))
            idle = slot;
    }
    if (idle == NULL || !sender->is_running || !has_target(sender) || now_ms < sender->hold_ms)
        return;
    while ((episode = webhook_queue_choose(sender->queue, may_retry, now_ms)) != NULL &&
           episode->stage == WEBHOOK_RESOLVED && !sender->target.sends_resolved)
        webhook_queue_end(sender->queue, episode->id, WEBHOOK_DELIVERED, now_ms);
    if (episode != NULL)
        send_episode(idle, episode);
}

static void became_idle(struct notifier_post *post)
{
    send_next(CONTAINER_OF(post, struct slot, post)->sender);
}

void webhook_sender_tick(struct webhook_sender *sender, uint64_t now_ms)
{
    uint32_t failed;

    sender->is_running = true;
    sender->joins = sender->joins && webhook_queue_waiting(sender->queue, &failed) > 0;
    for (struct slot *slot = sender->slots; slot <= sender->slots + SLOTS; slot++) {
        if (slot->post.is_open && now_ms > slot->began_ms + slot->timeout_ms)
            notifier_post_end(&slot->post, err_set(ERR_TIMEOUT, "no response within %" PRIu32 " ms",
                                                   slot->timeout_ms));
    }
    send_next(sender);
}

enum err webhook_sender_test(struct webhook_sender *sender, bool is_resolved,
                             struct order_request *request)
{
    struct slot *slot = &sender->slots[SLOTS];
    enum err err;

    if (!has_target(sender) || !notifier_post_is_idle(&slot->post))
        return err_set(ERR_BUSY, "the webhook is being loaded or tested; retry");
    err = prepare_test(slot, is_resolved);
    if (err != ERR_OK)
        return err;
    slot->test = request;
    slot->timeout_ms = slot->timeout_ms < TEST_MS_MAX ? slot->timeout_ms : TEST_MS_MAX;
    start(slot);
    return ERR_OK;
}

void webhook_sender_status(struct webhook_sender *sender, struct ruler_webhook *status)
{
    uint32_t failed;

    status->waiting = webhook_queue_waiting(sender->queue, &failed);
    if (status->waiting == 0 || sender->progress_ms == 0)
        sender->progress_ms = worker_now_ms();
    status->progress = (struct ruler_progress){.at_ms = sender->progress_ms,
                                               .timeout_ms = sender->target.timeout_ms,
                                               .is_idle = status->waiting == 0};
    status->delivered = sender->delivered;
    status->failures = sender->failures;
    (void)snprintf(status->error, sizeof status->error, "%s",
                   sender->setup_error[0] != '\0' || failed == 0 ? sender->setup_error
                                                                 : sender->error);
}

/* ---- Life cycle ---------------------------------------------------------------------------- */

struct webhook_sender *webhook_sender_new(struct worker *worker, const char *name,
                                          struct webhook_queue *queue)
{
    static const struct notifier_post_ops ops = {.check = check, .done = done, .idle = became_idle};
    struct webhook_sender *sender = calloc(1, sizeof *sender);

    if (sender == NULL)
        return NULL;
    sender->worker = worker;
    sender->name = name;
    sender->queue = queue;
    for (struct slot *slot = sender->slots; slot <= sender->slots + SLOTS; slot++) {
        slot->sender = sender;
        slot->post.worker = worker;
        slot->post.ops = &ops;
    }
    return sender;
}

void webhook_sender_use(struct webhook_sender *sender, struct rule_set *set)
{
    const struct rule_webhook *webhook = rule_set_webhook(set, slice_from_text(sender->name));

    if (set == sender->set && has_target(sender) == (webhook != NULL))
        return;
    rule_set_ref(set);
    rule_set_unref(sender->set);
    sender->set = set;
    yaml_tree_fini(&sender->target.tree);
    sender->target = (struct webhook_target){.timeout_ms = 0};
    sender->pause_ms = sender->retry_ms = sender->check_ms = 0;
    sender->setup_error[0] = '\0';
    webhook_queue_wake(sender->queue);
    /* The text was valid when it was loaded, so only memory can be short. */
    if (webhook != NULL &&
        webhook_config_read(sender->name, webhook->text, &sender->target) != ERR_OK)
        (void)snprintf(sender->setup_error, sizeof sender->setup_error, "%s", err_detail());
}

void webhook_sender_stop(struct webhook_sender *sender)
{
    sender->is_running = false;
    for (struct slot *slot = sender->slots; slot <= sender->slots + SLOTS; slot++)
        notifier_post_end(&slot->post, ERR_CANCELED);
    sender->pause_ms = sender->retry_ms = 0;
}

bool webhook_sender_is_idle(const struct webhook_sender *sender)
{
    for (int i = 0; i <= SLOTS; i++) {
        if (!notifier_post_is_idle(&sender->slots[i].post))
            return false;
    }
    return true;
}

void webhook_sender_free(struct webhook_sender *sender)
{
    for (int i = 0; i <= SLOTS; i++)
        secret_tls_close(&sender->slots[i].tls);
    yaml_tree_fini(&sender->target.tree);
    rule_set_unref(sender->set);
    free(sender);
}
