#include "client/gateway/gateway_coap.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <unistd.h>

/* It comes first, since it removes macros of libcoap that would break our headers. */
#include "client/gateway/gateway_coap_port.h"

#include "client/common/formats/stamps.h"
#include "client/common/payload/payload.h"
#include "client/common/payload/payload_build.h"
#include "client/common/protocol/dead_letter_budget.h"
#include "client/gateway/gateway_coap_recent.h"
#include "client/gateway/gateway_coap_senders.h"
#include "client/gateway/gateway_lease.h"
#include "client/gateway/gateway_metrics.h"
#include "client/gateway/gateway_ties.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"
#include "storage/base/thread.h"
#include "storage/text/hex.h"
#include "storage/text/quote.h"

enum {
    /* These two limits reject every request that libcoap's buffer of 1472 bytes has truncated. */
    BODY_MAX = 1024,
    OPTIONS_MAX = 400,
    OPTION_HEAD_MAX = 5,
    TOKEN_MAX = 8,
    URI_QUERY_MAX = 255, /* The maximum size of one Uri-Query option. */
    REASON_SIZE = 160,
    PENDING_MAX = 1024,
    /* libcoap keeps a confirmable response until its ACK arrives, or for 93 s, and does not report
     * which happened. To bound its memory, each period has at most this many of them, and further
     * responses are sent only once. */
    CONFIRMABLE_MAX = 4096,
    CONFIRMABLE_MS = 100000,
    RETRY_AFTER_S = 5,
    /* A device retransmits after 2 s at the earliest (RFC 7252, 4.8), so its ACK can wait. */
    HOLD_MS = 1000,
    NO_RESPONSE_AT_ALL = 0x1a, /* The bits of 2.xx, 4.xx and 5.xx in No-Response. */
    NO_SERVER_ERRORS = 0x10,
    POLL_MS = 1000,
    LOG_EVERY_MS = 10000,
    HOST_NAME_SIZE = 65,
    WARNING_MS = 10 * 60 * 1000,
};

enum count { STORED, EMPTY, REPEATED, REJECTED, UNAVAILABLE, DENIED, COUNTS };

struct outcome {
    coap_pdu_code_t code; /* It is 0 while there is no outcome yet. */
    char reason[REASON_SIZE];
};

/* A database that requests have gone to. */
struct route {
    struct slice database; /* Borrowed from the configuration. */
    struct gateway_feed *feed;
    uint64_t warned_ms; /* When `warning` was set, or 0. */
    char warning[FLOW_TEXT_MAX + 1];
};

/* A request whose rows are with the writer. */
struct request {
    struct gateway_coap *coap;
    coap_session_t *session; /* The request holds a reference to it. */
    struct gateway_coap_exchange *exchange;
    bool is_confirmable;
    unsigned unwanted; /* The value of its option No-Response (RFC 7967). */
    coap_mid_t message_id;
    enum payload_content content;
    size_t token_size, topic_size, client_size;
    uint8_t token[TOKEN_MAX];
    char topic[OPTIONS_MAX];
    char client[2 * URI_QUERY_MAX];
    /* How long its ACK may wait for the response, as a deadline. It is 0 if no ACK is owed. */
    uint64_t hold_ms;
    TAILQ_ENTRY(request) held; /* Its place in the gateway's list, while `hold_ms` is set. */

    struct route *route; /* That of the default database, until its rule is known. */

    /* These are for its dead letter. */
    struct slice database, rule; /* Borrowed from the configuration. */
    size_t body_size;
    char body[BODY_MAX];
    bool has_rows, is_truncated, is_doubted;
    struct payload_clock_message clock;
    bool is_keeping; /* The writer has the letter, and is done with the other rows. */
    uint32_t left_out, bad_quality, implausible_times;

    /* Guarded by the mutex. */
    char cause[ERR_DETAIL_MAX]; /* Why it is rejected, or else why it has lost a value. */
    uint32_t rows_left;
    struct outcome outcome;
    struct request *next;
};

struct gateway_coap {
    const struct gateway_coap_config *config;
    struct gateway_writer *writer;
    struct gateway_leases *clock; /* Owned. */
    struct thread thread;
    bool has_thread;
    int wake; /* An eventfd. */
    _Atomic bool is_stopping;
    _Atomic uint64_t counts[COUNTS], losses[GATEWAY_COAP_LOSSES];

    pthread_mutex_t mutex;
    struct request *finished; /* Guarded by the mutex; the newest first. */
    /* The thread changes these under the mutex. The first is that of the default database. */
    struct route routes[GATEWAY_WRITER_DATABASES_MAX + 1];
    uint32_t route_count;
    struct gateway_coap_senders senders;
    _Atomic uint64_t progress_ms; /* When the thread last had no request, or finished one. */

    /* For the thread alone. */
    coap_context_t *context;   /* Owned. */
    struct payload *payload;   /* Owned. */
    struct gateway_ties *ties; /* Owned. */
    uint32_t pending;
    TAILQ_HEAD(, request) held; /* The pending requests without an ACK; the oldest first. */
    /* The confirmable responses in the period that ends at `period_ms`. */
    uint32_t confirmable;
    uint64_t period_ms;
    struct line row;
    struct gateway_coap_recent recent;
    struct dead_letter_budget budget;
    char origin[HOST_NAME_SIZE + INET6_ADDRSTRLEN + 16]; /* It is unique among all gateways. */
};

static bool keep(struct request *request);

/* ---- Records ------------------------------------------------------------------------------- */

/* Returns NULL if memory is short, or there are too many databases. */
static struct route *find_route(struct gateway_coap *coap, struct slice database)
{
    struct route *route = coap->routes;
    struct gateway_feed *feed;

    while (route < coap->routes + coap->route_count && !slice_equal(route->database, database))
        route++;
    if (route < coap->routes + coap->route_count)
        return route;
    feed = gateway_writer_feed(coap->writer, FLOW_COAP, database, coap->origin);
    if (feed == NULL || coap->route_count == sizeof coap->routes / sizeof *coap->routes)
        return NULL;
    pthread_mutex_lock(&coap->mutex);
    coap->routes[coap->route_count++] = (struct route){database, .feed = feed};
    pthread_mutex_unlock(&coap->mutex);
    return route;
}

static void note_sender(const struct request *request, const char *refusal)
{
    struct in6_addr address = gateway_coap_port_peer(request->session);
    const char *into = gateway_writer_database(request->route->feed);

    pthread_mutex_lock(&request->coap->mutex);
    gateway_coap_senders_note(&request->coap->senders, &address, into, refusal, clk_coarse_ms());
    pthread_mutex_unlock(&request->coap->mutex);
}

static void warn(const struct request *request, const char *what, const char *why)
{
    struct in6_addr address = gateway_coap_port_peer(request->session);
    char from[INET6_ADDRSTRLEN];

    pthread_mutex_lock(&request->coap->mutex);
    request->route->warned_ms = clk_coarse_ms();
    flow_set_text(request->route->warning, "a request for \"%s\" from %s %s: %s",
                  quote((struct slice){request->topic, request->topic_size}).text,
                  networks_format(&address, from), what, why);
    pthread_mutex_unlock(&request->coap->mutex);
}

/* On any thread. */
static void lose(const struct request *request, uint64_t count, const char *what, const char *why)
{
    gateway_writer_lose(request->route->feed, count, "a request for \"%s\" %s: %s",
                        quote((struct slice){request->topic, request->topic_size}).text, what, why);
}

/* ---- Responses ----------------------------------------------------------------------------- */

static struct outcome outcome_of(coap_pdu_code_t code, const char *reason)
{
    struct outcome outcome = {.code = code};
    struct slice text = {reason, strnlen(reason, REASON_SIZE - 1)};

    memcpy(outcome.reason, reason, encoding_valid(text));
    return outcome;
}

static struct outcome unavailable(const char *reason)
{
    return outcome_of(COAP_RESPONSE_CODE_SERVICE_UNAVAILABLE, reason);
}

static void fill_response(coap_pdu_t *response, const struct outcome *outcome)
{
    coap_pdu_set_code(response, outcome->code);
    if (outcome->code == COAP_RESPONSE_CODE_SERVICE_UNAVAILABLE)
        gateway_coap_port_add_number(response, COAP_OPTION_MAXAGE, RETRY_AFTER_S);
    if (outcome->code == COAP_RESPONSE_CODE_REQUEST_TOO_LARGE)
        gateway_coap_port_add_number(response, COAP_OPTION_SIZE1, BODY_MAX);
    (void)coap_add_data(response, strlen(outcome->reason), (const uint8_t *)outcome->reason);
}

static void count_failure(const struct request *request, const struct outcome *outcome)
{
    bool may_pass = outcome->code == COAP_RESPONSE_CODE_SERVICE_UNAVAILABLE;
    struct in6_addr address = gateway_coap_port_peer(request->session);
    char from[INET6_ADDRSTRLEN];

    request->coap->counts[may_pass ? UNAVAILABLE : REJECTED]++;
    if (!may_pass) {
        note_sender(request, outcome->reason);
        warn(request, "was rejected", outcome->reason);
        log_every(LOG_EVERY_MS, LOG_WARN, "coap: rejected \"%s\" from %s: %s",
                  quote((struct slice){request->topic, request->topic_size}).text,
                  networks_format(&address, from), outcome->reason);
        return;
    }
    if (!request->is_confirmable || (request->unwanted & NO_SERVER_ERRORS) != 0)
        lose(request, 1, "that awaits no response was not stored", outcome->reason);
    log_every(LOG_EVERY_MS, LOG_WARN, "coap: cannot store requests now: %s", outcome->reason);
}

static bool may_confirm(struct gateway_coap *coap)
{
    uint64_t now_ms = clk_coarse_ms();

    if (now_ms >= coap->period_ms ||
        (coap->confirmable == CONFIRMABLE_MAX && coap_can_exit(coap->context))) {
        coap->period_ms = now_ms + CONFIRMABLE_MS;
        coap->confirmable = 0;
    }
    if (coap->confirmable == CONFIRMABLE_MAX)
        return false;
    coap->confirmable++;
    return true;
}

/* This does without libcoap's coap_async_t, which is found by the token alone: it would drop the
 * next request of a device that uses no tokens. */
static void send_separately(const struct request *request)
{
    coap_session_t *session = request->session;
    bool confirms = request->is_confirmable && may_confirm(request->coap);
    coap_pdu_t *response = coap_new_pdu(confirms ? COAP_MESSAGE_CON : COAP_MESSAGE_NON,
                                        request->outcome.code, session);

    if (response == NULL)
        return;
    (void)coap_add_token(response, request->token_size, request->token);
    fill_response(response, &request->outcome);
    /* Otherwise responses to a device that sleeps would queue up, for 93 s each. */
    coap_session_set_nstart(session, UINT16_MAX);
    (void)coap_send(session, response);
}

/* Send the ACK that was held back. If `outcome` is NULL, the ACK is empty. */
static void acknowledge(struct request *request, const struct outcome *outcome)
{
    coap_pdu_t *ack = coap_pdu_init(COAP_MESSAGE_ACK, COAP_EMPTY_CODE, request->message_id,
                                    coap_session_max_pdu_size(request->session));

    CHECK(request->hold_ms != 0);
    TAILQ_REMOVE(&request->coap->held, request, held);
    request->hold_ms = 0;
    request->exchange->is_separate = outcome == NULL;
    if (ack == NULL) /* The device retransmits. */
        return;
    if (outcome != NULL) {
        (void)coap_add_token(ack, request->token_size, request->token);
        fill_response(ack, outcome);
    }
    (void)coap_send(request->session, ack);
}

/* Acknowledge the requests whose commit is slow. Returns the milliseconds until the next one. */
static int acknowledge_slow(struct gateway_coap *coap)
{
    uint64_t now_ms = clk_coarse_ms();
    struct request *oldest;

    while ((oldest = TAILQ_FIRST(&coap->held)) != NULL && oldest->hold_ms <= now_ms)
        acknowledge(oldest, NULL);
    return oldest != NULL ? (int)(oldest->hold_ms - now_ms) : POLL_MS;
}

static bool wants_response(const struct request *request)
{
    return (request->unwanted >> (COAP_RESPONSE_CLASS(request->outcome.code) - 1) & 1) == 0;
}

static void finish(struct request *request)
{
    coap_pdu_code_t code = request->outcome.code;
    bool is_wanted = wants_response(request);

    if (code != COAP_RESPONSE_CODE_SERVICE_UNAVAILABLE && !request->exchange->is_kept) {
        request->coap->losses[GATEWAY_COAP_LEFT_OUT] += request->left_out;
        request->coap->losses[GATEWAY_COAP_BAD_QUALITY] += request->bad_quality;
        request->coap->losses[GATEWAY_COAP_IMPLAUSIBLE] += request->implausible_times;
        request->exchange->is_kept = request->is_keeping;
    }
    if (code == COAP_RESPONSE_CODE_CHANGED && request->left_out > 0)
        warn(request, "had values that were left out", request->cause);
    else if (code == COAP_RESPONSE_CODE_CHANGED && payload_clock_warns(request->clock))
        warn(request, "may be misread", payload_clock_reason(request->clock));
    request->coap->progress_ms = clk_coarse_ms();
    request->exchange->is_pending = false;
    request->exchange->is_stored = code == COAP_RESPONSE_CODE_CHANGED;
    if (request->exchange->is_stored && request->has_rows)
        note_sender(request, NULL);
    if (request->exchange->is_stored)
        request->coap->counts[request->has_rows ? STORED : EMPTY]++;
    else
        count_failure(request, &request->outcome);
    if (request->hold_ms != 0)
        acknowledge(request, is_wanted ? &request->outcome : NULL);
    else if (is_wanted)
        send_separately(request);
    coap_session_release(request->session);
    request->coap->pending--;
    free(request);
}

static void finish_all(struct gateway_coap *coap)
{
    struct request *newest, *oldest = NULL, *next;

    pthread_mutex_lock(&coap->mutex);
    newest = coap->finished;
    coap->finished = NULL;
    pthread_mutex_unlock(&coap->mutex);
    for (; newest != NULL; oldest = newest, newest = next) {
        next = newest->next;
        newest->next = oldest;
    }
    for (; oldest != NULL; oldest = next) {
        next = oldest->next;
        if (!keep(oldest))
            finish(oldest);
    }
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static void reject(struct request *request, coap_pdu_code_t code, const char *reason)
{
    request->outcome = outcome_of(code, reason);
    (void)snprintf(request->cause, sizeof request->cause, "%s", reason);
}

/* Record the outcome of some rows, on any thread. A transient failure outranks a rejection, since a
 * retry can store more. */
static void settle(struct request *request, uint32_t rows, enum err err)
{
    struct gateway_coap *coap = request->coap;

    pthread_mutex_lock(&coap->mutex);
    if (err != ERR_OK && !err_is_rejection(err))
        request->outcome = unavailable(err_detail());
    else if (err != ERR_OK && request->outcome.code == COAP_RESPONSE_CODE_CHANGED)
        reject(request, COAP_RESPONSE_CODE_BAD_REQUEST, err_detail());
    if ((request->rows_left -= rows) == 0) {
        request->next = coap->finished;
        coap->finished = request;
        if (request->next == NULL)
            (void)eventfd_write(coap->wake, 1);
    }
    pthread_mutex_unlock(&coap->mutex);
}

static void row_done(void *ctx, enum err err)
{
    struct err_note outcome;

    err_save(&outcome, err);
    if (err_is_rejection(err))
        lose(ctx, 1, "had a row that the site rejected", outcome.detail);
    settle(ctx, 1, err_restore(&outcome));
}

static void discard(const struct request *request)
{
    request->coap->losses[GATEWAY_COAP_DISCARDED]++;
    if (request->outcome.code == COAP_RESPONSE_CODE_CHANGED)
        lose(request, request->left_out, "had values that are neither stored nor kept",
             request->cause);
    if (request->coap->config->rejected_bytes > 0)
        log_every(LOG_EVERY_MS, LOG_WARN, "coap: could not keep a request for \"%s\": %s",
                  quote((struct slice){request->topic, request->topic_size}).text, err_detail());
}

/* A device retries after 5.03, which is of no use if the letter can never be stored. */
static void letter_done(void *ctx, enum err err)
{
    struct request *request = ctx;
    bool is_lasting = err_is_rejection(err) || err == ERR_DENIED || err == ERR_NOT_FOUND;

    if (err == ERR_OK)
        request->coap->losses[GATEWAY_COAP_KEPT]++;
    else if (is_lasting)
        discard(request);
    settle(request, 1, is_lasting ? ERR_OK : err);
}

static enum err put_letter(struct request *request, const struct dead_letter *letter)
{
    struct gateway_coap *coap = request->coap;
    struct policy_storage policy;
    struct gateway_feed *feed = NULL;
    struct bytes scratch = {0};
    enum err err = dead_letter_policy(request->database, &policy);

    if (err == ERR_OK)
        err = dead_letter_budget_take(&coap->budget, dead_letter_budget_space(),
                                      coap->config->rejected_bytes, "coap.rejected_bytes", letter,
                                      clk_coarse_ms());
    if (err == ERR_OK)
        err = dead_letter_row(letter, &scratch, &coap->row);
    if (err == ERR_OK)
        feed = gateway_writer_feed(coap->writer, FLOW_COAP, policy_storage_name(&policy),
                                   coap->origin);
    if (err == ERR_OK)
        err = feed != NULL ? gateway_writer_put_once(feed, &coap->row, letter_done, request)
                           : err_set(ERR_NO_MEMORY, "no memory to keep a request");
    bytes_fini(&scratch);
    return err;
}

/* The writer is done with a request's rows. Returns true if the request stays pending until its
 * dead letter is stored. */
static bool keep(struct request *request)
{
    struct in6_addr address = gateway_coap_port_peer(request->session);
    char from[INET6_ADDRSTRLEN];
    struct dead_letter letter = {.origin = slice_from_text(request->coap->origin),
                                 .arrival_ns = request->exchange->arrival_ns,
                                 .topic = {request->topic, request->topic_size},
                                 .payload = {request->body, request->body_size},
                                 .client = {request->client, request->client_size},
                                 .content = (uint8_t)request->content,
                                 .is_coap = true,
                                 .is_truncated = request->is_truncated,
                                 .rule = request->rule,
                                 .left_out = request->left_out,
                                 .is_rejected =
                                     request->outcome.code != COAP_RESPONSE_CODE_CHANGED};
    bool is_whole = !letter.is_rejected && letter.left_out == 0;
    bool has_no_row = is_whole && payload_clock_keeps(request->clock);
    enum err err;

    if ((is_whole && !request->is_doubted && !has_no_row) || request->is_keeping ||
        request->exchange->is_kept ||
        request->outcome.code == COAP_RESPONSE_CODE_SERVICE_UNAVAILABLE)
        return false;
    letter.source =
        letter.client.size > 0 ? letter.client : slice_from_text(networks_format(&address, from));
    letter.reason = slice_from_text(has_no_row ? PAYLOAD_CLOCK_REASON : request->cause);
    request->is_keeping = true;
    request->rows_left = 1;
    if ((err = put_letter(request, &letter)) != ERR_OK)
        letter_done(request, err);
    return true;
}

/* Pass the rows that were just decoded to the writer. Returns false if memory is short. */
static bool submit(const struct request *draft, const struct payload_result *result)
{
    struct gateway_coap *coap = draft->coap;
    struct slice database = draft->database;
    struct request *request = malloc(sizeof *request);

    if (request == NULL)
        return false;
    *request = *draft;
    request->rows_left = result->row_count;
    request->exchange->is_pending = true;
    (void)coap_session_reference(request->session);
    coap->pending++;
    if (request->hold_ms != 0)
        TAILQ_INSERT_TAIL(&coap->held, request, held);
    if (result->row_count == 0)
        settle(request, 0, ERR_OK);
    for (uint32_t at = 0; at < result->row_count; at++) {
        struct payload_history_row row = {coap->payload, at, database,
                                          request->exchange->arrival_ns, &coap->row};

        payload_row(coap->payload, at, row.arrival_ns, &coap->row);
        if (gateway_ties_place(coap->ties, &row, &request->clock) != ERR_OK ||
            gateway_writer_put_once(request->route->feed, &coap->row, row_done, request) !=
                ERR_OK) {
            settle(request, result->row_count - at, ERR_BUSY);
            break;
        }
    }
    return true;
}

/* Give a request its arrival time, once, and reserve a nanosecond for each row that it can have.
 * Returns that time, or 0 if the site's time is unknown. */
static int64_t stamp(struct gateway_coap *coap, struct gateway_coap_exchange *exchange)
{
    int64_t now_ns = 0;

    if (exchange->arrival_ns == 0 && gateway_lease_time(coap->clock, &now_ns))
        exchange->arrival_ns = stamps_reserve(now_ns, BODY_MAX);
    return exchange->arrival_ns;
}

/* Note the outcome so far, and what a dead letter needs. */
static void note_result(struct request *request, struct slice body,
                        const struct payload_result *result)
{
    const struct payload_rule *rule = result->rule;

    request->database =
        rule->database.size > 0 ? rule->database : slice_from_text(request->coap->config->database);
    request->body_size = body.size;
    memcpy(request->body, body.data, body.size);
    request->has_rows = result->row_count > 0;
    request->rule = rule->text;
    request->is_doubted = result->doubt != PAYLOAD_DOUBT_NONE;
    request->left_out = result->left_out;
    request->bad_quality = result->bad_quality;
    request->implausible_times = result->implausible_times;
    request->outcome.code = COAP_RESPONSE_CODE_CHANGED;
    if (request->is_truncated)
        reject(request, COAP_RESPONSE_CODE_REQUEST_TOO_LARGE, "send at most 1024 bytes");
    else if (result->verdict == PAYLOAD_REJECTED)
        reject(request, COAP_RESPONSE_CODE_BAD_REQUEST, result->reason);
    else if (result->left_out > 0)
        (void)snprintf(request->cause, sizeof request->cause, "%s", result->left_out_reason);
    else if (request->is_doubted)
        (void)snprintf(request->cause, sizeof request->cause, "%s", result->doubt_reason);
}

/* The outcome has no code if the response follows the commit. */
static struct outcome store(struct request *request, struct slice body)
{
    struct gateway_coap *coap = request->coap;
    struct payload_message message = {.topic = {request->topic, request->topic_size},
                                      .client = {request->client, request->client_size},
                                      .content = request->content,
                                      .arrival_ns = stamp(coap, request->exchange),
                                      .bytes = body};
    struct payload_result result;
    struct route *route;

    if (request->is_truncated) /* Only its rule is of interest. */
        message.bytes.size = 0;
    if (payload_decode(coap->payload, coap->config->rules, &message, &result) != ERR_OK)
        return unavailable(err_detail());
    note_result(request, body, &result);
    if (result.verdict == PAYLOAD_IGNORED || (result.row_count == 0 && request->cause[0] == '\0')) {
        coap->counts[EMPTY] += !request->is_truncated;
        coap->losses[GATEWAY_COAP_BAD_QUALITY] += result.bad_quality;
        return request->outcome;
    }
    if ((route = find_route(coap, request->database)) == NULL)
        return unavailable("the gateway writes to too many databases, or lacks memory");
    request->route = route;
    if (coap->is_stopping)
        return unavailable("the gateway is reloading or shutting down");
    if (coap->pending == PENDING_MAX)
        return unavailable("too many requests await the site");
    if (message.arrival_ns == 0)
        return unavailable("the gateway has not reached the site yet");
    if (request->is_confirmable && !request->exchange->is_separate &&
        (request->unwanted & NO_RESPONSE_AT_ALL) != NO_RESPONSE_AT_ALL)
        request->hold_ms = clk_coarse_ms() + HOLD_MS;
    return submit(request, &result) ? (struct outcome){0} : unavailable("no memory for a request");
}

/* ---- Requests ------------------------------------------------------------------------------ */

/* Many libraries label every payload as text or bytes, so those two say nothing about it. Returns
 * false if no decoder reads this Content-Format. */
static bool read_content(struct request *request, unsigned format)
{
    if (format == COAP_MEDIATYPE_APPLICATION_JSON)
        request->content = PAYLOAD_CONTENT_JSON;
    else if (format == COAP_MEDIATYPE_APPLICATION_SENML_JSON)
        request->content = PAYLOAD_CONTENT_SENML;
    else if (format != COAP_MEDIATYPE_TEXT_PLAIN &&
             format != COAP_MEDIATYPE_APPLICATION_OCTET_STREAM)
        return false;
    return true;
}

static unsigned number_in(const coap_opt_t *option)
{
    return coap_decode_var_bytes(coap_opt_value(option), coap_opt_length(option));
}

/* Take the identifier from an argument of the query, if it has the configured name. It may become a
 * tag, so one that no tag can hold is written in hexadecimal. */
static void read_client(struct request *request, struct slice argument)
{
    struct slice name = slice_from_text(request->coap->config->client_parameter), value;

    if (argument.size <= name.size || argument.size > URI_QUERY_MAX ||
        memcmp(argument.data, name.data, name.size) != 0 || argument.data[name.size] != '=')
        return;
    value = (struct slice){argument.data + name.size + 1, argument.size - name.size - 1};
    memcpy(request->client, value.data, value.size);
    request->client_size = value.size;
    if (encoding_valid(value) == value.size && payload_build_name_fault(value) == NULL)
        return;
    (void)hex_encode(value.data, value.size, request->client);
    request->client_size = 2 * value.size;
}

/* Fill the request from its options. The outcome has no code if they are acceptable. */
static struct outcome read_options(struct request *request, const coap_pdu_t *pdu)
{
    coap_opt_iterator_t options;
    const coap_opt_t *option;
    size_t total = 0, levels = 0, formats = 0;

    if (coap_option_iterator_init(pdu, &options, COAP_OPT_ALL) == NULL)
        return (struct outcome){0};
    while ((option = coap_option_next(&options)) != NULL) {
        size_t size = coap_opt_length(option);

        if ((total += OPTION_HEAD_MAX + size) > OPTIONS_MAX)
            return outcome_of(COAP_RESPONSE_CODE_BAD_OPTION, "the path and options are too long");
        if (options.number == COAP_OPTION_URI_PATH) {
            if (levels++ > 0)
                request->topic[request->topic_size++] = '/';
            memcpy(request->topic + request->topic_size, coap_opt_value(option), size);
            request->topic_size += size;
        } else if (options.number == COAP_OPTION_NORESPONSE) {
            request->unwanted = number_in(option);
        } else if (options.number == COAP_OPTION_URI_QUERY) {
            read_client(request, (struct slice){(const char *)coap_opt_value(option), size});
        } else if (options.number == COAP_OPTION_IF_MATCH ||
                   options.number == COAP_OPTION_IF_NONE_MATCH) {
            /* libcoap refuses unknown critical options, but leaves these two to the handler. */
            return outcome_of(COAP_RESPONSE_CODE_BAD_OPTION,
                              "If-Match and If-None-Match are not supported; omit them");
        } else if (options.number == COAP_OPTION_CONTENT_FORMAT && formats++ == 0 &&
                   !read_content(request, number_in(option))) {
            /* Only the first one counts (RFC 7252, 5.4.5). */
            return outcome_of(COAP_RESPONSE_CODE_UNSUPPORTED_CONTENT_FORMAT,
                              "send text, JSON or SenML in JSON");
        } else if (options.number == COAP_OPTION_BLOCK1 && number_in(option) >> 3 != 0) {
            /* Block 0 without the flag "more" is a whole payload. 4.13 would make a client try
             * smaller blocks (RFC 7959, 2.9.3). */
            return outcome_of(COAP_RESPONSE_CODE_BAD_OPTION,
                              "block-wise transfers are not supported; send at most 1024 bytes");
        }
    }
    return (struct outcome){0};
}

static struct gateway_coap_exchange *find_exchange(const struct request *request, struct slice body)
{
    uint64_t parts[] = {key_hash(request->token, request->token_size),
                        key_hash(request->topic, request->topic_size),
                        key_hash(request->client, request->client_size),
                        key_hash(body.data, body.size)};
    struct gateway_coap_key key = {
        .address = gateway_coap_port_peer(request->session),
        .content = key_hash(parts, sizeof parts),
        .port = coap_address_get_port(coap_session_get_addr_remote(request->session)),
        .message_id = (uint32_t)request->message_id};

    return gateway_coap_recent_get(&request->coap->recent, &key, clk_coarse_ms());
}

/* A device that retransmits has run out of patience. libcoap sends the empty ACK for `repeat`, and
 * the response then has to be separate. */
static void stop_holding(const struct request *repeat)
{
    struct request *first;

    for (first = TAILQ_FIRST(&repeat->coap->held); first != NULL; first = TAILQ_NEXT(first, held)) {
        if (first->exchange == repeat->exchange) {
            TAILQ_REMOVE(&first->coap->held, first, held);
            first->hold_ms = 0;
            first->exchange->is_separate = true;
            return;
        }
    }
}

static struct outcome take_request(struct request *request, const coap_pdu_t *pdu)
{
    coap_bin_const_t token = coap_pdu_get_token(pdu);
    struct outcome outcome = read_options(request, pdu);
    struct slice body = {"", 0};
    const uint8_t *data;

    if (outcome.code != 0)
        return outcome;
    if (coap_pdu_get_code(pdu) > COAP_REQUEST_CODE_PUT)
        return outcome_of(COAP_RESPONSE_CODE_NOT_ALLOWED,
                          "this method is not supported; use POST or PUT");
    if (coap_get_data(pdu, &body.size, &data))
        body.data = (const char *)data;
    request->is_truncated = body.size > BODY_MAX;
    if (request->is_truncated)
        body.size = BODY_MAX;
    if (token.length > TOKEN_MAX)
        return outcome_of(COAP_RESPONSE_CODE_BAD_REQUEST, "the token is longer than 8 bytes");
    if ((request->token_size = token.length) > 0)
        memcpy(request->token, token.s, token.length);
    request->exchange = find_exchange(request, body);
    if (!request->exchange->is_pending && !request->exchange->is_stored)
        return store(request, body);
    request->coap->counts[REPEATED]++;
    if (request->exchange->is_pending && request->is_confirmable)
        stop_holding(request);
    return (struct outcome){.code = request->exchange->is_stored ? COAP_RESPONSE_CODE_CHANGED : 0};
}

/* If the response gets no code, libcoap sends an empty ACK, or nothing to a NON request. */
static void handle(coap_resource_t *resource, coap_session_t *session, const coap_pdu_t *pdu,
                   const coap_string_t *query, coap_pdu_t *response)
{
    struct gateway_coap *coap = coap_resource_get_userdata(resource);
    struct request request = {.coap = coap,
                              .route = coap->routes,
                              .session = session,
                              .message_id = coap_pdu_get_mid(pdu),
                              .is_confirmable = coap_pdu_get_type(pdu) == COAP_MESSAGE_CON};
    struct in6_addr address = gateway_coap_port_peer(session);
    char from[INET6_ADDRSTRLEN];
    struct outcome outcome;

    (void)query;
    if (!networks_have(&coap->config->allow, &address)) {
        coap->counts[DENIED]++;
        note_sender(&request, "its address is not in coap.allow");
        warn(&request, "was denied", "its sender is not in coap.allow");
        log_every(LOG_EVERY_MS, LOG_WARN, "coap: denied a request: %s is not in coap.allow",
                  networks_format(&address, from));
        /* Without a reason, so that a forged sender gets no more bytes than were sent. */
        coap_pdu_set_code(response, COAP_RESPONSE_CODE_FORBIDDEN);
        return;
    }
    outcome = take_request(&request, pdu);
    request.outcome = outcome;
    if (outcome.code == 0) {
        if (request.hold_ms != 0) /* libcoap drops an empty response only if it is not an ACK. */
            coap_pdu_set_type(response, COAP_MESSAGE_NON);
    } else if (request.exchange == NULL || !request.exchange->is_separate) {
        fill_response(response, &outcome);
    } else if (wants_response(&request)) { /* RFC 7252, 5.2.2. */
        send_separately(&request);
    }
    if (outcome.code != 0 && outcome.code != COAP_RESPONSE_CODE_CHANGED)
        count_failure(&request, &outcome);
}

/* ---- The thread ---------------------------------------------------------------------------- */

static void run(void *arg)
{
    struct gateway_coap *coap = arg;
    struct pollfd ready[] = {{.fd = coap->wake, .events = POLLIN},
                             {.fd = coap_context_get_coap_fd(coap->context), .events = POLLIN}};

    while (!coap->is_stopping || coap->pending > 0) {
        eventfd_t count;

        if (coap->pending == 0)
            coap->progress_ms = clk_coarse_ms();
        if (poll(ready, 2, acknowledge_slow(coap)) > 0 && ready[0].revents != 0) {
            (void)eventfd_read(coap->wake, &count);
            finish_all(coap);
        }
        (void)coap_io_process(coap->context, COAP_IO_NO_WAIT);
    }
}

/* Only one process of a machine can bind an address and port. */
static void set_origin(struct gateway_coap *coap)
{
    char name[HOST_NAME_SIZE] = "";

    (void)gethostname(name, sizeof name - 1);
    name[encoding_valid(slice_from_text(name))] = '\0';
    (void)snprintf(coap->origin, sizeof coap->origin, "%s/%s:%u", name, coap->config->host,
                   coap->config->port);
}

static enum err start_thread(struct gateway_coap *coap)
{
    enum err err;

    coap->is_stopping = false;
    coap->progress_ms = clk_coarse_ms();
    coap->route_count = 0;
    if (find_route(coap, slice_from_text(coap->config->database)) == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to start CoAP");
    err = thread_start(&coap->thread, "coap", 0, run, coap);
    coap->has_thread = err == ERR_OK;
    return err;
}

static void stop_thread(struct gateway_coap *coap)
{
    if (!coap->has_thread)
        return;
    coap->is_stopping = true;
    (void)eventfd_write(coap->wake, 1);
    thread_join(&coap->thread);
    coap->has_thread = false;
}

/* Respond to the pending requests once the writer has tried them, and free. */
static void stop(struct gateway_coap *coap)
{
    if (coap == NULL)
        return;
    stop_thread(coap);
    gateway_leases_stop(coap->clock);
    if (coap->context != NULL)
        coap_free_context(coap->context);
    coap_cleanup();
    if (coap->wake >= 0)
        (void)close(coap->wake);
    pthread_mutex_destroy(&coap->mutex);
    gateway_ties_free(coap->ties);
    payload_free(coap->payload);
    free(coap);
}

static enum err start(const struct gateway_coap_config *config, const struct local_site *site,
                      struct gateway_writer *writer, struct gateway_coap **ret_coap)
{
    struct gateway_coap *coap;
    enum err err;

    coap = calloc(1, sizeof *coap);
    if (coap == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to start CoAP");
    coap->config = config;
    coap->writer = writer;
    set_origin(coap);
    TAILQ_INIT(&coap->held);
    coap->payload = payload_new();
    coap->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    pthread_mutex_init(&coap->mutex, NULL);
    coap_startup();
    err = coap->payload == NULL || coap->wake < 0
              ? err_set(ERR_NO_MEMORY, "no memory or file descriptor to start CoAP")
              : gateway_coap_port_open(config, handle, coap, &coap->context);
    if (err == ERR_OK)
        err = gateway_ties_change(&coap->ties, site);
    if (err == ERR_OK)
        err = gateway_leases_start(site, NULL, 0, &coap->clock);
    if (err == ERR_OK)
        err = start_thread(coap);
    if (err != ERR_OK) {
        stop(coap);
        return err;
    }
    log_info("coap: listening on UDP port %u of %s", config->port, config->host);
    *ret_coap = coap;
    return ERR_OK;
}

/* ---- The source ---------------------------------------------------------------------------- */

struct source {
    struct gateway_writer *writer;
    struct gateway_coap *coap; /* Owned; NULL while there is no port. */
};

static void *create(const struct gateway_host *host)
{
    struct source *source = calloc(1, sizeof *source);

    if (source != NULL)
        source->writer = host->writer;
    return source;
}

static enum err change(void *arg, const struct gateway_config *whole)
{
    struct source *source = arg;
    const struct gateway_coap_config *config = &whole->coap;
    const struct local_site *site = &whole->site;
    struct gateway_coap *old = source->coap;
    struct err_note result;

    source->coap = NULL;
    if (old == NULL || old->config->port != config->port ||
        strcmp(old->config->host, config->host) != 0) {
        stop(old);
        return config->port != 0 ? start(config, site, source->writer, &source->coap) : ERR_OK;
    }
    stop_thread(old);
    old->config = config;
    err_save(&result, gateway_leases_change(old->clock, site, NULL, 0));
    if (result.code == ERR_OK)
        err_save(&result, gateway_ties_change(&old->ties, site));
    if (result.code == ERR_OK)
        err_save(&result, start_thread(old));
    if (result.code == ERR_OK)
        source->coap = old;
    else
        stop(old);
    return err_restore(&result);
}

static void free_source(void *arg)
{
    stop(((struct source *)arg)->coap);
    free(arg);
}

static void give_flows(void *arg, flow_fn take, void *ctx)
{
    struct gateway_coap *coap = ((struct source *)arg)->coap;
    struct flow flow;

    if (coap == NULL)
        return;
    pthread_mutex_lock(&coap->mutex);
    for (const struct route *at = coap->routes; at < coap->routes + coap->route_count; at++) {
        uint64_t progress_ms = coap->progress_ms, now_ms = clk_coarse_ms();

        flow_init(&flow, FLOW_COAP, gateway_writer_database(at->feed), coap->origin);
        flow.quiet_ms = now_ms - progress_ms;
        flow.patience_ms = GATEWAY_SOURCE_PATIENCE_MS;
        flow.state = flow.quiet_ms <= 2 * POLL_MS ? FLOW_IDLE : FLOW_WORKING;
        if (flow.state == FLOW_WORKING)
            flow_set_text(flow.cause, "the gateway does not get to its requests");
        if (at->warned_ms != 0 && now_ms - at->warned_ms < WARNING_MS)
            memcpy(flow.warning, at->warning, sizeof flow.warning);
        take(ctx, &flow);
    }
    gateway_coap_senders_flows(&coap->senders, coap->origin, clk_coarse_ms(), take, ctx);
    pthread_mutex_unlock(&coap->mutex);
}

static void write_metrics(void *arg, struct bytes *out)
{
    struct gateway_coap *coap = ((struct source *)arg)->coap;

    if (coap != NULL)
        gateway_metrics_coap(coap, out);
}

static void log_counts(void *arg)
{
    struct gateway_coap *coap = ((struct source *)arg)->coap;

    if (coap == NULL)
        return;
    log_line_write(LOG_INFO,
                   "coap: stored=%" PRIu64 " empty=%" PRIu64 " repeated=%" PRIu64
                   " rejected=%" PRIu64 " unavailable=%" PRIu64 " denied=%" PRIu64,
                   coap->counts[STORED], coap->counts[EMPTY], coap->counts[REPEATED],
                   coap->counts[REJECTED], coap->counts[UNAVAILABLE], coap->counts[DENIED]);
}

const char *gateway_coap_count(struct gateway_coap *coap, uint32_t at, uint64_t *ret_count)
{
    static const char *const names[COUNTS] = {"stored",   "empty",       "repeated",
                                              "rejected", "unavailable", "denied"};

    if (at >= COUNTS)
        return NULL;
    *ret_count = coap->counts[at];
    return names[at];
}

uint64_t gateway_coap_loss(const struct gateway_coap *coap, enum gateway_coap_loss loss)
{
    return coap->losses[loss];
}

const struct gateway_source_ops gateway_coap_ops = {.create = create,
                                                    .change = change,
                                                    .flows = give_flows,
                                                    .metrics = write_metrics,
                                                    .log = log_counts,
                                                    .free = free_source};
