#include "node/write/mqtt/mqtt_subscriber.h"

#include <stdlib.h>

#include "client/common/net/connect_limits.h"
#include "client/common/net/resolve.h"
#include "client/common/protocol/restore_record.h"
#include "node/cluster/meta/meta_service.h"
#include "node/cluster/replica/replica.h"
#include "node/settings/options_mqtt.h"
#include "node/settings/stored_settings.h"
#include "node/worker/open_writers.h"
#include "node/worker/report_table.h"
#include "node/write/mqtt/mqtt_client_ids.h"
#include "node/write/mqtt/mqtt_login.h"
#include "node/write/mqtt/mqtt_record.h"
#include "node/write/mqtt/mqtt_retry.h"
#include "node/write/mqtt/mqtt_rules.h"
#include "node/write/mqtt/mqtt_session.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"

enum {
    WINDOW_MIN = 10, /* Fewer messages in flight are no sign of a full window. */
    PING_MS = 5000,
    SILENCE_MS = 15000,
    FOLLOW_AGAIN_MS = 1000,
    LOG_AGAIN_MS = 60000, /* For a problem that has not changed. */
    PAUSE_MS = 2000,      /* A longer time between two ticks means that this node did not run. */
    OUTAGE_MS = 5000,     /* A shorter one is not stored. */
    PRUNE_MS = 10000,
};

/* From CONNECTING on there is a session, and only its `closed` leads back to WAITING. */
enum { STANDBY, WAITING, RESOLVING, CONNECTING, HANDSHAKE, CONNECTED, STATES };

static const struct sm_state states[STATES] = {
    [STANDBY] = {"standby", SM_TO(WAITING)},
    [WAITING] = {"waiting", SM_TO(RESOLVING) | SM_TO(STANDBY)},
    [RESOLVING] = {"resolving", SM_TO(CONNECTING) | SM_TO(WAITING)},
    [CONNECTING] = {"connecting", SM_TO(HANDSHAKE) | SM_TO(WAITING)},
    [HANDSHAKE] = {"handshake", SM_TO(CONNECTED) | SM_TO(WAITING)},
    [CONNECTED] = {"connected", SM_TO(WAITING)},
};

/* The last gap after which the session was resumed. Nothing marks the end of what the broker has
 * queued, so a message counts as evidence about the gap for as long as a warning would last. */
struct last_gap {
    int64_t from_s;    /* Unix time; 0: unknown. */
    uint64_t until_ms; /* It is no Unix time, since a node may connect before it knows that. */
    bool awaits_undated, awaits_qos_0;
    char qos_0_topic[MQTT_GAP_TOPIC_MAX]; /* Of such a message that is yet to be reported, or "". */
};

struct broker {
    struct worker *worker;
    struct options_broker options;
    struct secret_tls tls; /* Empty if the URL is mqtt://. */
    bool has_login;        /* Its password and TLS files have been read. */
    bool is_retired;       /* The settings no longer have it like this. */
    struct broker *next_retired;
    uint64_t note_ms; /* For open_writers_is_due(). */
    struct sm state;
    struct mqtt_retry retry;
    struct resolve resolve;
    struct mqtt_session session;
    enum mqtt_retry_end end; /* How far the current attempt has got. */
    bool is_leaving;         /* It ends because this node is no longer the subscriber. */
    uint64_t step_ms;        /* When CONNECTING or HANDSHAKE began. */
    uint32_t ping_every_ms;
    uint64_t ping_ms;      /* When the next PINGREQ is due. */
    uint32_t pings;        /* Those that await their responses. */
    uint64_t pinged_at;    /* inbox.finished when the first of those was sent. */
    uint64_t window;       /* During a backlog: the messages before the first PINGRESP. */
    uint64_t logged_ms;    /* When status.problem was last logged. */
    uint64_t published_ms; /* When `status` was last published; 0: never. */
    struct mqtt_retry_rebirth rebirth;
    struct mqtt_subscriber_status status;

    struct mqtt_subscriptions subscriptions;
    struct mqtt_record record;
    bool keeps_no_sessions; /* As the broker has said in its last CONNACK. */
    struct last_gap gap;
    uint64_t heard_ms;        /* When the site last heard it; 0: only the record says so. */
    uint64_t followed_ms;     /* When another node was last seen to lead; 0: none was. */
    uint64_t stored_messages; /* status.messages when the record was last written. */
};

struct subscriber {
    struct part part;
    struct worker *worker;
    uint32_t count;
    struct broker *brokers[OPTIONS_BROKERS_MAX]; /* Owned, in the order of the settings. */
    struct broker *retired;                      /* Owned: those whose sessions have yet to end. */
    uint64_t follow_ms;          /* When to follow the settings again, after an error; 0: never. */
    uint64_t prune_ms;           /* When to look for the records of removed brokers next. */
    struct options_mqtt options; /* Only the brokers of the settings, each with its client_id. */
    uint64_t ids_version;        /* Of the document that those are from; 0: there was none. */
    struct bytes ids;            /* Owned: what that document should have; empty: it does. */
};

/* The record of REPORT_BROKER, whose key is the broker's index. */
struct broker_report {
    struct mqtt_subscriber_status status;
    uint64_t published_ms;
};

static const struct access_key subscriber_key = {.kind = ACCESS_CERTIFICATE, .name = "mqtt"};

static struct broker *broker_of(struct mqtt_session *session)
{
    return CONTAINER_OF(session, struct broker, session);
}

static const struct documents *site_documents(const struct worker *worker)
{
    return &meta_state(worker->node->meta)->documents;
}

/* Without the site's stored settings, the node could change its session's filters. */
static bool should_subscribe(const struct worker *worker)
{
    return worker->phase == WORKER_RUNNING &&
           !restore_record_is_unconfirmed(site_documents(worker)) &&
           live_settings_check_applied(worker->settings) == ERR_OK &&
           atomic_load_explicit(&worker->node->takes_writes[META_GROUP], memory_order_relaxed);
}

bool mqtt_subscriber_is_elsewhere(const struct node *node)
{
    uint64_t leader = node_leader(node, META_GROUP);

    return leader != 0 && leader != node->server;
}

/* ---- Problems ------------------------------------------------------------------------------ */

/* `why` may contain text from the broker. */
static void note_problem(struct broker *broker, const char *why)
{
    uint64_t now_ms = worker_now_ms();
    char text[ERR_DETAIL_MAX];

    mqtt_stats_printable(slice_from_text(why), text, sizeof text);
    if (strcmp(text, broker->status.problem) != 0 || now_ms >= broker->logged_ms + LOG_AGAIN_MS) {
        log_warn("mqtt: broker %s: %s", broker->options.name, text);
        broker->logged_ms = now_ms;
    }
    memcpy(broker->status.problem, text, strlen(text) + 1);
    broker->status.problem_ms = now_ms;
}

static void check_rebirth(struct broker *broker, uint64_t now_ms)
{
    uint8_t reason = broker->session.reason; /* These mean that messages could not be stored. */
    bool is_own = broker->is_leaving || reason == MQTT_NOT_AUTHORIZED ||
                  reason == MQTT_IMPLEMENTATION_ERROR || reason == MQTT_BUSY;

    if (!mqtt_retry_pauses_requests(&broker->rebirth, is_own, now_ms))
        return;
    (void)err_set(
        ERR_DENIED,
        "the broker closes the connection after a Sparkplug rebirth request, so this node "
        "sends none for %u minutes; allow the site to publish to spBv1.0/+/NCMD/+, or set "
        "rebirth: false",
        broker->rebirth.pause_ms / 60000);
    note_problem(broker, err_detail());
}

static void attempt_ended(struct broker *broker, const char *why)
{
    uint64_t now_ms = worker_now_ms();

    if (broker->state.now == CONNECTED)
        broker->status.since_ms = now_ms;
    if (broker->state.now == CONNECTED && broker->session.reason == MQTT_SUCCESS &&
        (broker->session.peer_is_done || broker->end == MQTT_RETRY_TAKEN_OVER))
        broker->retry.closes++;
    sm_move(&broker->state, WAITING);
    if (broker->is_leaving || !should_subscribe(broker->worker)) {
        mqtt_retry_init(&broker->retry, now_ms);
    } else if (mqtt_retry_after(&broker->retry, broker->end, now_ms)) {
        broker->status.failures++;
        note_problem(broker, why != NULL ? why : "the connection was closed");
    }
    check_rebirth(broker, now_ms);
}

/* End the session, because the broker has said so in a CONNACK or DISCONNECT. */
static void end_for(struct broker *broker, const char *what, uint8_t reason, struct slice text)
{
    const char *advice = reason == MQTT_TAKEN_OVER
                             ? "; if another site uses this broker, set client_id"
                         : reason == MQTT_BAD_CLIENT_ID ? "; set client_id"
                         : reason == MQTT_BAD_PASSWORD || reason == MQTT_NOT_AUTHORIZED
                             ? "; check user, the password and the broker's access rules"
                             : "";

    (void)err_set(ERR_IO, "the broker %s: %s%s%.*s%s", what, mqtt_packet_reason_name(reason),
                  text.size > 0 ? ": " : "", (int)(text.size < 100 ? text.size : 100),
                  text.size > 0 ? text.data : "", advice);
    mqtt_session_end(&broker->session, MQTT_SUCCESS, err_detail());
}

/* ---- The record ---------------------------------------------------------------------------- */

/* The site's Unix time at `then_ms`; 0: it is unknown. */
static int64_t unix_s_at(const struct broker *broker, uint64_t then_ms)
{
    int64_t now_ns = site_time_now(&broker->worker->node->time);
    int64_t then_ns = now_ns - (int64_t)(worker_now_ms() - then_ms) * NS_PER_MS;

    return now_ns > 0 && then_ns > 0 ? then_ns / NS_PER_S : 0;
}

static int64_t heard_s_of(const struct broker *broker)
{
    int64_t heard_s = broker->heard_ms != 0 ? unix_s_at(broker, broker->heard_ms) : 0;

    return heard_s != 0 ? heard_s : broker->record.stored.heard_s;
}

static void write_record(struct broker *broker, bool is_connected, uint64_t now_ms)
{
    struct mqtt_record_contact contact = {heard_s_of(broker), is_connected,
                                          broker->status.gaps.series};

    mqtt_record_write(&broker->record, &broker->subscriptions.held, contact, now_ms);
    broker->stored_messages = broker->status.messages;
}

/* A leader stores its outages. So if the record has none, the last leader heard the broker for as
 * long as it led. If this node has seen no leader, the whole site may have been down. */
static void load_record(struct broker *broker)
{
    mqtt_record_load(&broker->record, broker->worker, &broker->options,
                     &broker->subscriptions.held);
    mqtt_gap_resume_series(&broker->status.gaps, broker->record.stored.lost);
    broker->subscriptions.has_changed = false;
    broker->heard_ms =
        broker->record.stored.is_connected ? max_u64(broker->heard_ms, broker->followed_ms) : 0;
    broker->followed_ms = 0;
}

static void keep_record(struct broker *broker, uint64_t now_ms)
{
    struct mqtt_record *record = &broker->record;
    bool is_heard = broker->state.now == CONNECTED ||
                    (broker->heard_ms != 0 && now_ms < broker->heard_ms + OUTAGE_MS);
    /* A node may connect before it knows the time. The record is then written once it does. */
    bool is_connected = is_heard && unix_s_at(broker, now_ms) != 0;
    bool has_messages = broker->status.messages != broker->stored_messages;

    if (broker->subscriptions.has_changed ||
        mqtt_record_is_due(record, is_connected, has_messages, now_ms))
        write_record(broker, is_connected, now_ms);
    broker->subscriptions.has_changed = false;
    if (mqtt_record_commit(record, broker->worker, &broker->options))
        broker->subscriptions.awaits_save = false;
}

/* ---- Gaps ---------------------------------------------------------------------------------- */

static struct mqtt_gap last_gap_of(const struct broker *broker)
{
    return (struct mqtt_gap){broker->gap.from_s, unix_s_at(broker, broker->gap.until_ms)};
}

static int64_t seconds_after_gap(const struct broker *broker, uint64_t then_ms)
{
    return then_ms > broker->gap.until_ms ? (int64_t)((then_ms - broker->gap.until_ms) / 1000) : 0;
}

static void report_loss(struct broker *broker, uint64_t now_ms)
{
    struct flow flow;

    broker->subscriptions.has_changed = true; /* The record has the period. */
    if (mqtt_gap_report_lost(&broker->status.gaps, now_ms, &flow))
        note_problem(broker, flow.loss);
}

static void begin_after_gap(struct broker *broker, bool session_present, uint64_t now_ms)
{
    struct mqtt_gap gap = {heard_s_of(broker), unix_s_at(broker, now_ms)};
    int64_t gap_s = mqtt_gap_seconds(gap);

    if (session_present) {
        if (gap_s < 0 || gap_s > MQTT_GAP_HARMLESS_S) {
            broker->gap = (struct last_gap){gap.from_s, now_ms, true, true, ""};
            broker->session.inbox.has_backlog = true;
            broker->window = broker->ping_ms = 0;
        }
        return;
    }
    /* The session may still have had messages of the gap before. */
    if (broker->heard_ms != 0 &&
        mqtt_gap_is_recent(last_gap_of(broker), seconds_after_gap(broker, broker->heard_ms)))
        gap.from_s = broker->gap.from_s;
    broker->gap = (struct last_gap){0};
    if (broker->record.exists && !broker->keeps_no_sessions) {
        mqtt_gap_note_lost(&broker->status.gaps, gap, now_ms);
        report_loss(broker, now_ms);
    }
}

/* The loss of a message that would be ignored is none. */
static void watch_qos_0(struct broker *broker, const struct mqtt_publish *publish)
{
    struct last_gap *gap = &broker->gap;

    if (!gap->awaits_qos_0 || publish->qos > 0 || publish->retain ||
        payload_is_ignored(mqtt_rules_of(broker->worker), publish->topic, publish->payload))
        return;
    gap->awaits_qos_0 = false;
    mqtt_stats_printable(publish->topic, gap->qos_0_topic, sizeof gap->qos_0_topic);
}

static void check_last_gap(struct broker *broker, uint64_t now_ms)
{
    struct mqtt_gaps *gaps = &broker->status.gaps;
    struct mqtt_gap gap = last_gap_of(broker);
    struct last_gap *last = &broker->gap;
    struct flow flow;

    if (unix_s_at(broker, now_ms) == 0)
        return;
    if (now_ms >= last->until_ms + MQTT_GAP_WARNING_MS)
        last->awaits_undated = last->awaits_qos_0 = false;
    if (last->awaits_undated && broker->session.inbox.has_undated) {
        last->awaits_undated = false;
        if (mqtt_gap_note_undated(gaps, gap, now_ms) &&
            mqtt_gap_report_undated(gaps, now_ms, &flow))
            note_problem(broker, flow.warning);
    }
    if (last->qos_0_topic[0] != '\0' && mqtt_gap_note_qos_0(gaps, gap, last->qos_0_topic, now_ms))
        report_loss(broker, now_ms);
    last->qos_0_topic[0] = '\0';
    if (broker->subscriptions.has_removed &&
        mqtt_gap_note_removed(gaps, gap, seconds_after_gap(broker, now_ms), now_ms) &&
        mqtt_gap_report_removed(gaps, now_ms, &flow))
        note_problem(broker, flow.warning);
    broker->subscriptions.has_removed = false;
}

static void check_doubled(struct broker *broker, uint64_t now_ms)
{
    struct mqtt_gap period = {unix_s_at(broker, broker->retry.accepted_ms),
                              unix_s_at(broker, now_ms)};

    if (!broker->subscriptions.may_have_doubled || !broker->session.inbox.has_undated ||
        period.until_s == 0)
        return;
    broker->subscriptions.may_have_doubled = false;
    period.until_s++; /* It is rounded up. */
    mqtt_gap_note_doubled(&broker->status.gaps, period, now_ms);
}

/* ---- Subscribing --------------------------------------------------------------------------- */

static void step_subscriptions(struct broker *broker, uint64_t now_ms)
{
    char warning[FLOW_TEXT_MAX + 1] = "the broker keeps no sessions: a failover loses messages";

    mqtt_subscriptions_step(&broker->subscriptions, now_ms, mqtt_session_out(&broker->session));
    if (!broker->keeps_no_sessions)
        mqtt_subscriptions_warning(&broker->subscriptions, warning);
    if (warning[0] != '\0' && strcmp(warning, broker->status.warning) != 0) {
        if (broker->status.problem_ms < broker->retry.accepted_ms)
            note_problem(broker, warning);
        else /* It must not displace a refusal. */
            log_warn("mqtt: broker %s: %s", broker->options.name, warning);
    }
    (void)stpcpy(broker->status.warning, warning);
}

static enum err take_ack(struct broker *broker, const struct mqtt_packet *packet)
{
    enum err err = mqtt_subscriptions_take_ack(&broker->subscriptions, packet);

    if (err == ERR_DENIED)
        note_problem(broker, err_detail());
    else if (err != ERR_OK)
        return err;
    step_subscriptions(broker, worker_now_ms());
    return ERR_OK;
}

/* A broker sends as much of its queue as its window allows before it responds to a ping. So the
 * queue goes on for as long as each response finds that many messages in flight. */
static void watch_backlog(struct broker *broker, uint64_t in_flight)
{
    struct mqtt_inbox *inbox = &broker->session.inbox;

    if (broker->window == 0)
        broker->window = max_u64(in_flight, WINDOW_MIN);
    inbox->has_backlog = in_flight >= broker->window &&
                         seconds_after_gap(broker, worker_now_ms()) <=
                             max_i64(mqtt_gap_seconds(last_gap_of(broker)), MQTT_GAP_SOON_S);
    if (inbox->has_backlog)
        broker->ping_ms = 0;
}

static void take_pong(struct broker *broker)
{
    uint64_t in_flight = broker->session.inbox.end - broker->pinged_at;

    broker->pings -= broker->pings > 0;
    if (broker->session.inbox.has_backlog)
        watch_backlog(broker, in_flight);
    if (mqtt_subscriptions_take_pong(&broker->subscriptions, in_flight) != ERR_OK)
        mqtt_session_end(&broker->session, MQTT_SUCCESS, err_detail());
}

static bool wants(struct mqtt_session *session, const struct mqtt_publish *publish)
{
    struct broker *broker = broker_of(session);
    bool is_wanted = mqtt_subscriptions_wants(&broker->subscriptions, publish);

    broker->status.messages++;
    broker->status.unwanted += !is_wanted;
    if (is_wanted)
        watch_qos_0(broker, publish);
    if (open_writers_is_due(broker->worker, &broker->note_ms))
        open_writers_note(broker->worker, "mqtt", NULL, &subscriber_key);
    return is_wanted;
}

static void send_rebirth(struct mqtt_session *session, const struct mqtt_publish *request)
{
    struct broker *broker = broker_of(session);

    if (broker->options.rebirth && mqtt_retry_may_request(&broker->rebirth, worker_now_ms()))
        mqtt_packet_put_publish(mqtt_session_out(session), session->version, request);
}

/* ---- Packets ------------------------------------------------------------------------------- */

static void accepted(struct broker *broker, const struct mqtt_connack *connack)
{
    uint32_t keep_alive_s = mqtt_packet_number(&connack->properties, MQTT_SERVER_KEEP_ALIVE, 0);
    uint64_t now_ms = worker_now_ms();

    sm_move(&broker->state, CONNECTED);
    broker->session.version = (uint8_t)broker->retry.version;
    broker->end = MQTT_RETRY_LOST;
    broker->retry.accepted_ms = broker->retry.heard_ms = broker->status.since_ms = now_ms;
    broker->ping_every_ms =
        keep_alive_s > 0 && keep_alive_s * 500 < PING_MS ? keep_alive_s * 500 : PING_MS;
    broker->ping_ms = now_ms + broker->ping_every_ms;
    broker->pinged_at = broker->pings = 0;
    log_info("mqtt: broker %s: connected to %s with MQTT %s, and %s", broker->options.name,
             broker->options.url, broker->retry.version == MQTT_V5 ? "5" : "3.1.1",
             connack->session_present ? "resumed the session" : "began a new session");
    broker->keeps_no_sessions =
        mqtt_packet_number(&connack->properties, MQTT_SESSION_EXPIRY, UINT32_MAX) == 0;
    begin_after_gap(broker, connack->session_present, now_ms);
    if (connack->session_present && !broker->record.exists) {
        mqtt_record_inherit(broker->worker, &broker->options, &broker->subscriptions.held);
        broker->subscriptions.has_changed = true;
    }
    broker->record.exists = true;
    broker->heard_ms = now_ms;
    mqtt_subscriptions_begin(&broker->subscriptions, broker->retry.version,
                             connack->session_present, now_ms);
    step_subscriptions(broker, now_ms);
    keep_record(broker, now_ms);
}

static enum err take_connack(struct broker *broker, const struct mqtt_packet *packet)
{
    struct mqtt_connack connack;
    enum err err = packet->type == MQTT_CONNACK
                       ? mqtt_packet_get_connack(packet, broker->retry.version, &connack)
                       : err_set(ERR_INVALID, "the response was not an MQTT CONNACK; check url");

    if (err != ERR_OK)
        return err;
    if (connack.reason == MQTT_SUCCESS) {
        accepted(broker, &connack);
        return ERR_OK;
    }
    if (connack.reason != MQTT_BAD_VERSION)
        broker->end = MQTT_RETRY_REFUSED;
    end_for(broker, "refused the connection", connack.reason, connack.properties.reason_string);
    return ERR_OK;
}

static enum err take_disconnect(struct broker *broker, const struct mqtt_packet *packet)
{
    struct mqtt_disconnect disconnect;
    enum err err = mqtt_packet_get_disconnect(packet, broker->session.version, &disconnect);

    if (err != ERR_OK)
        return err;
    if (disconnect.reason == MQTT_TAKEN_OVER)
        broker->end = MQTT_RETRY_TAKEN_OVER;
    end_for(broker, "closed the connection", disconnect.reason, disconnect.text);
    return ERR_OK;
}

static enum err take_packet(struct mqtt_session *session, const struct mqtt_packet *packet)
{
    struct broker *broker = broker_of(session);

    if (broker->state.now == HANDSHAKE)
        return take_connack(broker, packet);
    switch (packet->type) {
    case MQTT_SUBACK:
    case MQTT_UNSUBACK:
        return take_ack(broker, packet);
    case MQTT_PINGRESP:
        take_pong(broker);
        return ERR_OK;
    case MQTT_DISCONNECT:
        return take_disconnect(broker, packet);
    default:
        return err_set(ERR_INVALID, "unexpected %s packet", mqtt_packet_type_name(packet->type));
    }
}

/* ---- Connecting ---------------------------------------------------------------------------- */

static void closed(struct mqtt_session *session, const char *why)
{
    struct broker *broker = broker_of(session);
    char text[ERR_DETAIL_MAX];

    if (broker->state.now == CONNECTED) {
        check_last_gap(broker, worker_now_ms());
        check_doubled(broker, worker_now_ms());
    }
    if (why != NULL && broker->end == MQTT_RETRY_NO_CONNACK) {
        (void)err_set(ERR_IO, "the MQTT handshake failed: %s", why);
        why = memcpy(text, err_detail(), strlen(err_detail()) + 1);
    }
    attempt_ended(broker, why);
}

static void connected(struct conn *conn, enum err err)
{
    struct broker *broker = CONTAINER_OF(conn, struct broker, session.conn);
    struct mqtt_session *session = &broker->session;

    if (err == ERR_VERSION)
        err = err_wrap(err, "the broker does not seem to use TLS on this port");
    if (err == ERR_OK)
        err = mqtt_login_put_connect(&broker->options, broker->retry.version,
                                     mqtt_session_out(session));
    if (err != ERR_OK) {
        mqtt_session_abort(session, err_detail());
        return;
    }
    sm_move(&broker->state, HANDSHAKE);
    broker->end = MQTT_RETRY_NO_CONNACK;
    broker->step_ms = worker_now_ms();
    mqtt_session_start(session);
}

/* Where no authentication is required, no client's limits apply either. */
static struct access_key key_of(const struct broker *broker)
{
    return worker_options(broker->worker)->access.required
               ? subscriber_key
               : (struct access_key){.kind = ACCESS_TRUSTED};
}

static void connect_to(struct broker *broker, const struct sockaddr *address)
{
    static const struct mqtt_session_events events = {.packet = take_packet,
                                                      .wants = wants,
                                                      .rebirth = send_rebirth,
                                                      .closed = closed,
                                                      .is_subscriber = true};
    struct mqtt_session *session = &broker->session;

    sm_move(&broker->state, CONNECTING);
    broker->step_ms = worker_now_ms();
    mqtt_session_init(session, broker->worker, &events);
    session->inbox.edge.broker = &broker->options;
    session->inbox.follows_database = broker->options.database[0] == '\0';
    session->inbox.database = session->inbox.follows_database ? worker_mqtt_database(broker->worker)
                                                              : broker->options.database;
    session->inbox.key = key_of(broker);
    mqtt_stats_printable(slice_from_text(broker->options.name), session->inbox.name,
                         sizeof session->inbox.name);
    if (conn_encrypt(&session->conn, broker->tls.tls) != ERR_OK ||
        conn_connect(&session->conn, address, connected) != ERR_OK)
        mqtt_session_abort(session, err_detail());
}

static void resolved(struct resolve *resolve, enum err err, const struct sockaddr *address)
{
    struct broker *broker = CONTAINER_OF(resolve, struct broker, resolve);

    broker->worker->closing--;
    if (err != ERR_OK || broker->is_leaving || !should_subscribe(broker->worker))
        attempt_ended(broker, err_detail());
    else
        connect_to(broker, address);
}

static void begin_attempt(struct broker *broker)
{
    sm_move(&broker->state, RESOLVING);
    broker->end = MQTT_RETRY_UNREACHED;
    broker->is_leaving = false;
    broker->worker->closing++; /* The worker must outlast the lookup. */
    resolve_start(&broker->resolve, &broker->worker->loop, broker->options.host,
                  broker->options.port, resolved);
}

/* ---- Time ---------------------------------------------------------------------------------- */

static void keep_alive(struct broker *broker, uint64_t now_ms)
{
    struct mqtt_session *session = &broker->session;

    /* A session that ends is no longer read, which is not the broker's silence. */
    broker->retry.heard_ms = session->state.now == MQTT_SESSION_OPEN ? session->heard_ms : now_ms;
    if (session->state.now != MQTT_SESSION_OPEN)
        return;
    if (now_ms > session->heard_ms + SILENCE_MS) {
        (void)err_set(ERR_TIMEOUT, "the broker has not responded for %d s", SILENCE_MS / 1000);
        mqtt_session_abort(session, err_detail());
        return;
    }
    check_last_gap(broker, now_ms);
    check_doubled(broker, now_ms);
    broker->heard_ms = session->heard_ms;
    if (now_ms >= broker->ping_ms) {
        mqtt_packet_put_empty(mqtt_session_out(session), MQTT_PINGREQ);
        if (broker->pings++ == 0)
            broker->pinged_at = session->inbox.finished;
        broker->ping_ms = now_ms + broker->ping_every_ms;
    }
    step_subscriptions(broker, now_ms);
}

/* The limit for TLS includes the time of TCP. Version 1.2 takes two round trips. */
static void watch_step(struct broker *broker, uint64_t now_ms)
{
    const char *step = "the TCP handshake";
    uint32_t limit_ms = CONNECT_LIMIT_TCP_MS;

    if (broker->state.now == HANDSHAKE) {
        step = "CONNECT";
        limit_ms = CONNECT_LIMIT_STEP_MS;
    } else if (conn_remote(&broker->session.conn).ss_family != AF_UNSPEC) {
        step = "the TLS handshake";
        limit_ms = CONNECT_LIMIT_STEP_MS + CONNECT_LIMIT_TRIP_MS;
    }
    if (now_ms <= broker->step_ms + limit_ms)
        return;
    (void)err_set(ERR_TIMEOUT, "no response from %s to %s within %g s", broker->options.url, step,
                  limit_ms / 1e3);
    mqtt_session_abort(&broker->session, err_detail());
}

static void lead(struct broker *broker, uint64_t now_ms)
{
    if (broker->state.now == STANDBY) {
        sm_move(&broker->state, WAITING);
        mqtt_retry_init(&broker->retry, now_ms);
        broker->status.since_ms = now_ms;
        load_record(broker);
    }
    keep_record(broker, now_ms);
    if (broker->state.now == WAITING && now_ms >= broker->retry.next_ms) {
        begin_attempt(broker);
    } else if (broker->state.now == CONNECTED) {
        keep_alive(broker, now_ms);
    } else if (broker->state.now >= CONNECTING) {
        watch_step(broker, now_ms);
    }
}

/* Messages that have arrived are still stored and acknowledged, so that few of them come twice. */
static void leave(struct broker *broker, uint64_t now_ms)
{
    /* No other node may be left to tell when this was. The commit fails if another one leads.
     * A removed broker has no successor that goes on hearing it. */
    if (broker->state.now == CONNECTED && !broker->is_leaving) {
        write_record(broker, !broker->is_retired, now_ms);
        (void)mqtt_record_commit(&broker->record, broker->worker, &broker->options);
    }
    if (broker->state.now == CONNECTED && !broker->is_leaving)
        log_info("mqtt: broker %s: disconnecting, because %s", broker->options.name,
                 broker->is_retired ? "its settings have changed"
                 : broker->worker->phase == WORKER_RUNNING
                     ? "this node is no longer the meta leader"
                     : "this node is shutting down");
    broker->is_leaving = true;
    if (broker->state.now == WAITING) {
        sm_move(&broker->state, STANDBY);
        broker->status.since_ms = now_ms;
    } else if (broker->state.now == RESOLVING) {
        resolve_cancel(&broker->resolve);
    } else if (broker->state.now != STANDBY) {
        mqtt_session_end(&broker->session, MQTT_SUCCESS, NULL);
    }
}

/* A node that did not run has seen nothing, so that time counts against no broker or leader. */
static void skip_pause(struct mqtt_subscriber_status *status, uint64_t ran_ms, uint64_t now_ms)
{
    if (ran_ms == 0 || now_ms <= ran_ms + PAUSE_MS)
        return;
    status->led_ms += now_ms - ran_ms;
    if (status->is_active)
        status->proven_ms += now_ms - ran_ms;
}

static void publish(struct broker *broker, uint32_t at, bool is_active)
{
    const struct mqtt_subscriptions *subscriptions = &broker->subscriptions;
    struct mqtt_subscriber_status *status = &broker->status;
    uint64_t now_ms = worker_now_ms();

    skip_pause(status, broker->published_ms, now_ms);
    broker->published_ms = now_ms;
    if (is_active && !status->is_active)
        status->proven_ms = now_ms;
    if (is_active != status->is_active)
        status->left_ms = is_active ? 0 : now_ms;
    if (is_active || status->led_ms == 0 || mqtt_subscriber_is_elsewhere(broker->worker->node) ||
        restore_record_is_unconfirmed(site_documents(broker->worker)))
        status->led_ms = now_ms;
    if (!is_active && mqtt_subscriber_is_elsewhere(broker->worker->node) &&
        !restore_record_is_unconfirmed(site_documents(broker->worker)))
        broker->followed_ms = now_ms;
    status->is_active = is_active;
    status->is_connected = is_active && broker->state.now == CONNECTED &&
                           broker->session.state.now == MQTT_SESSION_OPEN;
    status->is_subscribed = status->is_connected && mqtt_subscriptions_are_complete(subscriptions);
    status->is_contested = is_active && mqtt_retry_is_contested(&broker->retry, now_ms);
    status->has_subscribed |= status->is_subscribed;
    /* If a pause began during this tick, the session is still open, and was last heard before. */
    if ((status->is_subscribed ||
         (status->is_connected && mqtt_subscriptions_are_deferred(subscriptions))) &&
        broker->session.heard_ms > status->proven_ms)
        status->proven_ms = broker->session.heard_ms;
    status->version = status->is_connected ? broker->session.version : 0;
    report_table_put((struct report_slot){.kind = REPORT_BROKER, .key = at},
                     &(struct broker_report){*status, now_ms}, sizeof(struct broker_report));
}

struct mqtt_subscriber_status mqtt_subscriber_status(uint32_t at)
{
    struct broker_report report = {0};

    (void)report_table_get(REPORT_BROKER, at, 0, sizeof report, &report);
    /* After a pause, the worker may look for problems before it gets to the next tick. */
    skip_pause(&report.status, report.published_ms, worker_now_ms());
    return report.status;
}

/* ---- Following the settings ---------------------------------------------------------------- */

static void free_broker(struct broker *broker)
{
    secret_tls_close(&broker->tls);
    mqtt_record_fini(&broker->record);
    free(broker);
}

static void retire(struct subscriber *subscriber, struct broker *broker)
{
    broker->is_retired = true;
    broker->next_retired = subscriber->retired;
    subscriber->retired = broker;
}

static void end_retired(struct subscriber *subscriber, uint64_t now_ms)
{
    for (struct broker **link = &subscriber->retired, *broker; (broker = *link) != NULL;) {
        leave(broker, now_ms);
        if (broker->state.now != STANDBY) {
            link = &broker->next_retired;
            continue;
        }
        *link = broker->next_retired;
        free_broker(broker);
    }
}

/* A successor would take over the session, and get again what is about to be acknowledged. */
static bool has_predecessor(const struct subscriber *subscriber, const struct broker *broker)
{
    const struct broker *each = subscriber->retired;

    while (each != NULL && strcmp(each->options.name, broker->options.name) != 0)
        each = each->next_retired;
    return each != NULL;
}

/* False: other settings than the topics differ, so the broker needs a new connection. */
static bool follow_topics(struct broker *broker, const struct options_broker *options)
{
    struct options_broker changed;

    memcpy(&changed, &broker->options, sizeof changed);
    changed.topic_count = options->topic_count;
    memcpy(changed.topics, options->topics, sizeof changed.topics);
    if (!options_mqtt_same_broker(&changed, options))
        return false;
    if (!options_mqtt_same_broker(&broker->options, options)) {
        memcpy(&broker->options, options, sizeof *options);
        mqtt_subscriptions_replan(&broker->subscriptions);
        broker->ping_ms = 0;
    }
    return true;
}

/* Take the broker with these settings out of `old`, or make one. NULL: there is no memory. */
static struct broker *find_or_make(struct worker *worker, struct broker *old[OPTIONS_BROKERS_MAX],
                                   const struct options_broker *options)
{
    const struct broker *namesake = NULL;
    struct broker *broker;

    for (uint32_t i = 0; i < OPTIONS_BROKERS_MAX; i++) {
        broker = old[i];
        if (broker != NULL && follow_topics(broker, options)) {
            old[i] = NULL;
            return broker;
        }
        if (broker != NULL && strcmp(broker->options.name, options->name) == 0)
            namesake = broker;
    }
    broker = calloc(1, sizeof *broker);
    if (broker == NULL)
        return NULL;
    broker->worker = worker;
    memcpy(&broker->options, options, sizeof *options);
    broker->subscriptions.options = &broker->options;
    broker->status.since_ms = worker_now_ms();
    mqtt_stats_printable(slice_from_text(options->client_id), broker->status.client_id,
                         sizeof broker->status.client_id);
    if (namesake != NULL) { /* A flow's count of losses must not decrease. */
        broker->status.gaps = namesake->status.gaps;
        broker->followed_ms = namesake->heard_ms;
    }
    sm_init(&broker->state, states, STATES, STANDBY);
    return broker;
}

static enum err follow_broker(struct broker *broker)
{
    enum err err = broker->has_login ? ERR_OK : mqtt_login_open(&broker->options, &broker->tls);

    broker->has_login = err == ERR_OK;
    if (err != ERR_OK) { /* It is logged with the settings. */
        mqtt_stats_printable(slice_from_text(err_detail()), broker->status.problem,
                             sizeof broker->status.problem);
        broker->status.problem_ms = worker_now_ms();
    }
    if (broker->state.now >= CONNECTING)
        broker->session.inbox.key = key_of(broker);
    return err;
}

/* A broker whose settings are the same keeps its connection. Returns the last error. */
static enum err follow_settings(struct subscriber *subscriber)
{
    const struct worker *worker = subscriber->worker;
    struct options_mqtt *options = &subscriber->options;
    struct broker *old[OPTIONS_BROKERS_MAX] = {0};
    struct err_note error = {.code = ERR_OK};

    options->broker_count = worker_options(worker)->mqtt.broker_count;
    memcpy(options->brokers, worker_options(worker)->mqtt.brokers,
           options->broker_count * sizeof *options->brokers);
    subscriber->ids_version = mqtt_client_ids_version(site_documents(worker));
    mqtt_client_ids_assign(site_documents(worker), worker->node->options.cluster.id, options,
                           &subscriber->ids);
    for (uint32_t i = 0; i < subscriber->count; i++)
        old[i] = subscriber->brokers[i];
    subscriber->count = 0;
    for (uint32_t i = 0; i < options->broker_count; i++) {
        struct broker *broker = find_or_make(subscriber->worker, old, &options->brokers[i]);
        enum err err = broker != NULL ? follow_broker(broker)
                                      : err_set(ERR_NO_MEMORY, "no memory for mqtt.brokers");

        if (broker != NULL)
            subscriber->brokers[subscriber->count++] = broker;
        if (err != ERR_OK)
            err_save(&error, err);
    }
    for (uint32_t i = 0; i < OPTIONS_BROKERS_MAX; i++) {
        if (old[i] != NULL)
            retire(subscriber, old[i]);
    }
    subscriber->follow_ms = error.code == ERR_OK ? 0 : worker_now_ms() + FOLLOW_AGAIN_MS;
    return err_restore(&error);
}

/* ---- Life cycle ---------------------------------------------------------------------------- */

/* A new leader may not have the site's settings in force yet, so it waits. */
static void prune_records(struct subscriber *subscriber, bool is_active, uint64_t now_ms)
{
    if (is_active && now_ms < subscriber->prune_ms)
        return;
    if (is_active && subscriber->prune_ms != 0 &&
        live_settings_check_routes(subscriber->worker) == ERR_OK)
        mqtt_record_prune(subscriber->worker, &subscriber->options);
    subscriber->prune_ms = is_active ? now_ms + PRUNE_MS : 0;
}

static void tick(struct part *part, uint64_t now_ms)
{
    struct subscriber *subscriber = CONTAINER_OF(part, struct subscriber, part);
    struct worker *worker = subscriber->worker;
    struct replica_tasks *tasks = &replica_of(worker->node, META_GROUP)->tasks;
    bool is_active = should_subscribe(worker);

    tasks->unreachable_broker = NULL;
    worker->node->has_brokers = is_active;
    if ((subscriber->follow_ms != 0 && now_ms >= subscriber->follow_ms) ||
        subscriber->ids_version != mqtt_client_ids_version(site_documents(worker)))
        live_settings_report(worker->node, worker->number, LIVE_BROKERS,
                             follow_settings(subscriber));
    end_retired(subscriber, now_ms);
    if (is_active)
        mqtt_record_store_ids(worker, &subscriber->ids);
    prune_records(subscriber, is_active, now_ms);
    for (uint32_t i = 0; i < subscriber->count; i++) {
        struct broker *broker = subscriber->brokers[i];
        bool may_lead = is_active && broker->has_login && !has_predecessor(subscriber, broker);

        if (may_lead)
            lead(broker, now_ms);
        else
            leave(broker, now_ms);
        if (may_lead && !broker->is_leaving &&
            mqtt_retry_gives_up(&broker->retry, tasks->left_for_broker_ms, now_ms))
            tasks->unreachable_broker = broker->options.name;
        publish(broker, i, is_active);
        worker->node->has_brokers &= broker->status.is_connected;
    }
}

static void reconfigure(struct part *part)
{
    struct subscriber *subscriber = CONTAINER_OF(part, struct subscriber, part);

    subscriber->follow_ms = worker_now_ms();
    tick(part, subscriber->follow_ms);
}

static void drain(struct part *part)
{
    tick(part, worker_now_ms());
}

static void free_subscriber(struct part *part)
{
    struct subscriber *subscriber = CONTAINER_OF(part, struct subscriber, part);

    for (uint32_t i = 0; i < subscriber->count; i++)
        free_broker(subscriber->brokers[i]);
    for (struct broker *broker = subscriber->retired, *next; broker != NULL; broker = next) {
        next = broker->next_retired;
        free_broker(broker);
    }
    bytes_fini(&subscriber->ids);
    free(subscriber);
    for (uint32_t at = 0; at < OPTIONS_BROKERS_MAX; at++)
        report_table_remove(REPORT_BROKER, at);
}

enum err mqtt_subscriber_open(struct worker *worker)
{
    static const struct part_ops ops = {
        .tick = tick, .reconfigure = reconfigure, .drain = drain, .free = free_subscriber};
    struct subscriber *subscriber;
    enum err err;

    if (worker->number != node_owner(worker->node, META_GROUP))
        return ERR_OK;
    subscriber = calloc(1, sizeof *subscriber);
    if (subscriber == NULL)
        return err_set(ERR_NO_MEMORY, "mqtt.brokers");
    subscriber->worker = worker;
    err = follow_settings(subscriber);
    /* Only a fault of the node's own settings may keep it from starting. */
    if (err != ERR_OK &&
        options_mqtt_same_brokers(&worker_options(worker)->mqtt, &worker->node->options.mqtt) &&
        (worker->settings == NULL ||
         !stored_settings_has(worker->settings->stored, "mqtt.brokers"))) {
        free_subscriber(&subscriber->part);
        return err;
    }
    live_settings_report(worker->node, worker->number, LIVE_BROKERS, err);
    part_add(&worker->parts, &subscriber->part, &ops);
    return ERR_OK;
}
