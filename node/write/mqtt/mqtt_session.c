#include "node/write/mqtt/mqtt_session.h"

#include <stdlib.h>

#include "client/common/net/admission.h"
#include "client/common/payload/payload_cache.h"
#include "node/worker/memory.h"
#include "node/write/mqtt/mqtt_refusal.h"

enum {
    READ_BYTES = 128 * 1024,
    READ_BYTES_CROWDED = 512, /* Every connection may have one read in its inbox. */
    HANDSHAKE_BYTES_MAX = MEMORY_SMALL,
    OUT_BYTES_MAX = 32 * 1024, /* Reading pauses while the peer has more than this to read. */
    /* An oversized message keeps as much of its payload as has been read, within these. */
    SAMPLE_BYTES = 256,
    SAMPLE_BYTES_MAX = 16 * 1024,
    BAD_TOPIC_BYTES = 1024, /* What is kept of an invalid topic. */
    /* Each inbox accepts one packet however much is in flight, but none above this size. */
    ALWAYS_BYTES_MAX = 1024 * 1024,
    /* A shard refuses a block of more than an eighth of the lowest memory.limit of the site. */
    SITE_MEMORY_PARTS = 32,
    TYPICAL_BYTES_MIN = 32, /* A smaller packet is not taken as typical for the rest of its read. */
    LINGER_MS = 1000,
    PROBE_AFTER_S = 60,
    IDS = UINT16_MAX + 1,
    /* The node's count of bytes in flight may be off by this part of its limit, for one tick. */
    SLACK_PARTS = 64,
    /* Layouts may take this part of the series cache's budget again, unless memory is ample. */
    LAYOUTS_PARTS = 8,
};

struct mqtt_sessions {
    struct part part;
    struct mqtt_inbox_context context;
    struct mqtt_tally tally;
    struct mqtt_session *first;  /* The newest. */
    struct mqtt_session *cursor; /* Where the walk goes on; NULL: it has ended. */
    struct mqtt_session *due;
    uint64_t decode_counted; /* What context.payload holds of the budget for ingest. */
    struct timer_wheel ticks;
    uint8_t buffer[READ_BYTES]; /* All sessions share it, since input is used at once. */
};

struct mqtt_write {
    struct conn_write write;
    struct mqtt_session *session;
    struct bytes bytes; /* Owned. */
};

static const struct sm_state states[MQTT_SESSION_STATES] = {
    [MQTT_SESSION_NEW] = {"new", SM_TO(MQTT_SESSION_OPEN) | SM_TO(MQTT_SESSION_CLOSED)},
    [MQTT_SESSION_OPEN] = {"open", SM_TO(MQTT_SESSION_ENDING) | SM_TO(MQTT_SESSION_CLOSED)},
    [MQTT_SESSION_ENDING] = {"ending", SM_TO(MQTT_SESSION_LINGERING) | SM_TO(MQTT_SESSION_CLOSED)},
    [MQTT_SESSION_LINGERING] = {"lingering", SM_TO(MQTT_SESSION_CLOSED)},
    [MQTT_SESSION_CLOSED] = {"closed", SM_FINAL},
};

static struct mqtt_session *session_of(struct conn *conn)
{
    return CONTAINER_OF(conn, struct mqtt_session, conn);
}

static struct worker *worker_of(const struct mqtt_session *session)
{
    return session->all->context.worker;
}

static bool is_open(const struct mqtt_session *session)
{
    return session->state.now == MQTT_SESSION_OPEN;
}

/* Include the session in the next tick. */
static void wake(struct mqtt_session *session)
{
    timer_wheel_set(&session->all->ticks, &session->timer, 0);
}

/* Have step() called at the end of this turn. */
static void make_due(struct mqtt_session *session)
{
    if (session->due_link != NULL)
        return;
    wake(session);
    session->next_due = session->all->due;
    session->due_link = &session->all->due;
    if (session->next_due != NULL)
        session->next_due->due_link = &session->next_due;
    session->all->due = session;
}

static void leave_due(struct mqtt_session *session)
{
    if (session->due_link == NULL)
        return;
    *session->due_link = session->next_due;
    if (session->next_due != NULL)
        session->next_due->due_link = session->due_link;
    session->due_link = NULL;
}

static void update_reading(struct mqtt_session *session)
{
    bool takes_packets = is_open(session) && !mqtt_inbox_is_full(&session->inbox) &&
                         session->conn.queued_bytes + session->out.size < OUT_BYTES_MAX;

    conn_read(&session->conn, takes_packets || (session->state.now == MQTT_SESSION_LINGERING &&
                                                !session->peer_is_done));
}

/* ---- Ending -------------------------------------------------------------------------------- */

static void drop_rest(struct mqtt_session *session)
{
    bytes_fini(&session->rest);
    memory_hold(BUDGET_FRAMES, &session->rest_counted, 0);
}

static void keep_why(struct mqtt_session *session, const char *why)
{
    if (session->why == NULL && why != NULL)
        session->why = strdup(why);
}

void mqtt_session_abort(struct mqtt_session *session, const char *why)
{
    if (session->state.now == MQTT_SESSION_CLOSED)
        return;
    keep_why(session, why);
    sm_move(&session->state, MQTT_SESSION_CLOSED);
    if (session->events->closing != NULL)
        session->events->closing(session);
    mqtt_inbox_fini(&session->inbox);
    worker_of(session)->closing++;
    conn_close(&session->conn);
}

__attribute__((noinline)) void mqtt_session_end(struct mqtt_session *session,
                                                enum mqtt_reason reason, const char *why)
{
    if (session->state.now == MQTT_SESSION_NEW)
        mqtt_session_abort(session, why);
    if (!is_open(session))
        return;
    keep_why(session, why);
    session->reason = (uint8_t)reason;
    sm_move(&session->state, MQTT_SESSION_ENDING);
    update_reading(session);
    make_due(session);
}

static void break_off(struct mqtt_session *session, const char *why)
{
    session->is_broken = true;
    mqtt_session_end(session, MQTT_FAILED, why);
    make_due(session);
}

static void peer_ended(struct conn *conn, enum err err)
{
    struct mqtt_session *session = session_of(conn);
    bool is_orderly = err == ERR_END && !session->events->is_subscriber;

    mqtt_refusal_of_end(session, err);
    session->peer_is_done = true;
    mqtt_session_end(session, err == ERR_INVALID ? MQTT_NOT_AUTHORIZED : MQTT_SUCCESS,
                     is_orderly ? NULL : err_detail());
    make_due(session);
}

static void closed(struct conn *conn)
{
    struct mqtt_session *session = session_of(conn);
    struct worker *worker = worker_of(session);
    char *why = session->why;

    leave_due(session);
    list_remove(&session->timer.link);
    if (session->all->cursor == session)
        session->all->cursor = session->next;
    *session->link = session->next;
    if (session->next != NULL)
        session->next->link = session->link;
    drop_rest(session);
    bytes_fini(&session->out);
    free(session->unreleased);
    session->events->closed(session, why);
    free(why);
    worker->closing--;
}

/* ---- Writing ------------------------------------------------------------------------------- */

struct bytes *mqtt_session_out(struct mqtt_session *session)
{
    make_due(session);
    return &session->out;
}

static void written(struct conn_write *done, enum err err)
{
    struct mqtt_write *write = CONTAINER_OF(done, struct mqtt_write, write);
    struct mqtt_session *session = write->session;

    bytes_fini(&write->bytes);
    free(write);
    if (err != ERR_OK) {
        break_off(session, err_detail());
        return;
    }
    if (session->state.now != MQTT_SESSION_LINGERING)
        session->out_ms = 0;
    make_due(session);
}

/* One write is in flight at most, so that many small ones cannot take much memory. */
static enum err write_out(struct mqtt_session *session)
{
    uv_buf_t part = uv_buf_init((char *)session->out.data, (unsigned)session->out.size);
    struct mqtt_write *write;
    enum err err;

    if (session->out.failed)
        return err_set(ERR_NO_MEMORY, "no memory for a response");
    if (part.len == 0 || session->conn.queued_bytes > 0)
        return ERR_OK;
    if (conn_now_write(&session->conn, &part, 1) == session->out.size) {
        bytes_fini(&session->out);
        return ERR_OK;
    }
    write = malloc(sizeof *write);
    if (write == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a response");
    *write = (struct mqtt_write){.session = session, .bytes = session->out};
    err = conn_write(&session->conn, &write->write, &part, 1, written);
    if (err == ERR_OK)
        session->out = (struct bytes){0};
    else
        free(write);
    return err;
}

static void put_disconnect(struct mqtt_session *session)
{
    struct mqtt_disconnect disconnect = {.reason = session->reason};
    char text[ERR_DETAIL_MAX];

    if (session->version == 0)
        return;
    if (session->events->is_subscriber) { /* Most reasons are for servers alone. */
        if (disconnect.reason != MQTT_MALFORMED && disconnect.reason != MQTT_PROTOCOL_ERROR)
            disconnect.reason = MQTT_SUCCESS;
    } else if (session->version != MQTT_V5 || disconnect.reason == MQTT_SUCCESS) {
        return;
    } else if (session->why != NULL && !session->is_terse) {
        mqtt_stats_printable(slice_from_text(session->why), text, sizeof text);
        disconnect.text = slice_from_text(text);
    }
    mqtt_packet_put_disconnect(&session->out, session->version, &disconnect);
}

/* All is written. Close once the peer has. A peer whose session was taken over has usually
 * forgotten this socket, and waiting would let it pile up connections. */
static void linger(struct mqtt_session *session)
{
    if (!session->is_shut && !session->peer_is_done) {
        session->is_shut = true;
        session->is_broken = conn_finish(&session->conn) != ERR_OK;
    }
    if (session->peer_is_done || session->is_broken || session->reason == MQTT_TAKEN_OVER)
        mqtt_session_abort(session, NULL);
}

static void step(struct mqtt_session *session)
{
    if (session->state.now == MQTT_SESSION_NEW || session->state.now == MQTT_SESSION_CLOSED)
        return;
    if (session->state.now == MQTT_SESSION_ENDING && mqtt_inbox_is_empty(&session->inbox)) {
        sm_move(&session->state, MQTT_SESSION_LINGERING);
        session->out_ms = worker_now_ms();
        drop_rest(session);
        put_disconnect(session);
    }
    if (!session->is_broken && write_out(session) != ERR_OK)
        break_off(session, err_detail());
    if (session->is_broken)
        bytes_fini(&session->out);
    if (session->state.now == MQTT_SESSION_LINGERING && session->is_broken)
        mqtt_session_abort(session, NULL);
    if (session->state.now == MQTT_SESSION_LINGERING && session->conn.queued_bytes == 0)
        linger(session);
    update_reading(session);
}

/* ---- QoS 2 --------------------------------------------------------------------------------- */

static bool is_unreleased(const struct mqtt_session *session, uint16_t id)
{
    return session->unreleased != NULL && session->unreleased[id / 8] >> id % 8 & 1;
}

/* False: there is no memory. */
static bool hold_id(struct mqtt_session *session, uint16_t id)
{
    if (session->unreleased == NULL)
        session->unreleased = calloc(1, IDS / 8);
    if (session->unreleased == NULL)
        return false;
    session->unreleased[id / 8] |= (uint8_t)(1 << id % 8);
    session->unreleased_count++;
    return true;
}

/* False: it was not in use. */
static bool release_id(struct mqtt_session *session, uint16_t id)
{
    if (!is_unreleased(session, id))
        return false;
    session->unreleased[id / 8] ^= (uint8_t)(1 << id % 8);
    if (--session->unreleased_count == 0) {
        free(session->unreleased);
        session->unreleased = NULL;
    }
    return true;
}

static enum err take_release(struct mqtt_session *session, const struct mqtt_packet *packet)
{
    struct mqtt_ack ack;
    enum err err = mqtt_packet_get_ack(packet, session->version, &ack);

    if (err != ERR_OK)
        return err;
    ack.reason = release_id(session, ack.id) ? MQTT_SUCCESS : MQTT_ID_NOT_FOUND;
    mqtt_packet_put_ack(mqtt_session_out(session), session->version, MQTT_PUBCOMP, ack);
    return ERR_OK;
}

/* ---- The inbox ----------------------------------------------------------------------------- */

static __attribute__((flatten)) void acknowledge(struct mqtt_inbox *inbox, uint8_t qos,
                                                 struct mqtt_ack ack)
{
    struct mqtt_session *session = CONTAINER_OF(inbox, struct mqtt_session, inbox);

    if (qos == 2 && session->version == MQTT_V5 && ack.reason >= MQTT_FAILED)
        release_id(session, ack.id); /* No PUBREL follows. */
    mqtt_packet_put_ack(&session->out, session->version, qos == 1 ? MQTT_PUBACK : MQTT_PUBREC, ack);
}

static void request_rebirth(struct mqtt_inbox *inbox, const struct mqtt_publish *request)
{
    struct mqtt_session *session = CONTAINER_OF(inbox, struct mqtt_session, inbox);

    if (is_open(session) && session->events->rebirth != NULL)
        session->events->rebirth(session, request);
}

static void progress(struct mqtt_inbox *inbox, enum err err)
{
    struct mqtt_session *session = CONTAINER_OF(inbox, struct mqtt_session, inbox);

    make_due(session);
    if (err == ERR_OK)
        return;
    /* This matters more than why the session may be ending already. */
    free(session->why);
    session->why = strdup(err_detail());
    mqtt_session_end(session,
                     err == ERR_DENIED                            ? MQTT_NOT_AUTHORIZED
                     : err == ERR_NOT_FOUND || err == ERR_INVALID ? MQTT_IMPLEMENTATION_ERROR
                                                                  : MQTT_BUSY,
                     NULL);
}

static void add_message(struct mqtt_session *session, const struct mqtt_publish *publish,
                        enum mqtt_inbox_kind kind)
{
    bool is_new_id = publish->qos == 2 && !is_unreleased(session, publish->id);

    if (session->events->wants != NULL && !session->events->wants(session, publish))
        kind = MQTT_INBOX_DUPLICATE;
    if ((is_new_id && !hold_id(session, publish->id)) ||
        !mqtt_inbox_add(&session->inbox, publish,
                        publish->qos == 2 && !is_new_id ? MQTT_INBOX_DUPLICATE : kind))
        mqtt_session_end(session, MQTT_BUSY, "no memory for a message");
}

/* ---- Reading ------------------------------------------------------------------------------- */

uint32_t mqtt_session_packet_max(const struct mqtt_session *session)
{
    uint64_t most = memory_site_limit() / SITE_MEMORY_PARTS;
    uint32_t size = worker_options(worker_of(session))->mqtt.packet_bytes;

    return size < most ? size : (uint32_t)most;
}

/* `kind` applies to a valid packet. */
static void take_publish(struct mqtt_session *session, const struct mqtt_packet *packet,
                         enum mqtt_inbox_kind kind)
{
    struct mqtt_publish publish;
    char topic[BAD_TOPIC_BYTES];
    enum err err = mqtt_packet_get_publish(packet, session->version, &publish);

    if (!publish.is_framed) {
        mqtt_session_end(session, MQTT_MALFORMED, err_detail());
        return;
    }
    if (kind == MQTT_INBOX_OVERSIZED && publish.payload.size > SAMPLE_BYTES_MAX)
        publish.payload.size = SAMPLE_BYTES_MAX;
    if (publish.topic.size == 0 || (err != ERR_OK && !mqtt_packet_topic_is_valid(publish.topic))) {
        mqtt_stats_printable(publish.topic, topic, sizeof topic);
        publish.topic = slice_from_text(topic);
        kind = kind == MQTT_INBOX_MESSAGE ? MQTT_INBOX_BAD_TOPIC : kind;
    } else if (err != ERR_OK && kind == MQTT_INBOX_MESSAGE) {
        kind = MQTT_INBOX_BAD_PROPERTIES;
    }
    add_message(session, &publish, kind);
}

static void take_packet(struct mqtt_session *session, const struct mqtt_packet *packet)
{
    if (session->version == 0 || (packet->type != MQTT_PUBLISH && packet->type != MQTT_PUBREL)) {
        if (session->events->packet(session, packet) != ERR_OK)
            mqtt_session_end(session, MQTT_PROTOCOL_ERROR, err_detail());
    } else if (packet->type == MQTT_PUBREL) {
        if (take_release(session, packet) != ERR_OK)
            mqtt_session_end(session, MQTT_MALFORMED, err_detail());
    } else {
        take_publish(session, packet, MQTT_INBOX_MESSAGE);
    }
}

/* `data` starts with a packet that is too large. Returns how many of its bytes are used up. */
static __attribute__((noinline)) size_t take_oversized(struct mqtt_session *session,
                                                       struct mqtt_packet *packet,
                                                       const uint8_t *data, size_t size)
{
    size_t header = 2;

    if (session->version == 0 || packet->type != MQTT_PUBLISH) {
        (void)err_set(ERR_TOO_LARGE, "a %s packet of %u bytes is larger than %s",
                      mqtt_packet_type_name(packet->type), packet->size,
                      session->version == 0 ? "a handshake may be" : "mqtt.packet_bytes");
        mqtt_session_end(session, MQTT_TOO_LARGE, err_detail());
        return 0;
    }
    while (data[header - 1] >= 0x80)
        header++;
    size = size < packet->size ? size : packet->size;
    /* Wait for the topic, the identifier and the sample. */
    if (size < packet->size &&
        (size < header + 2 ||
         size < header + 4 + (size_t)(data[header] << 8 | data[header + 1]) + SAMPLE_BYTES))
        return 0;
    packet->body = (struct slice){(const char *)data + header, size - header};
    take_publish(session, packet, MQTT_INBOX_OVERSIZED);
    session->skip = packet->size - (uint32_t)size;
    return size;
}

/* Returns how many bytes are used up. Calls would add much to the cost of a small message. */
static __attribute__((flatten)) size_t take_packets(struct mqtt_session *session,
                                                    const uint8_t *data, size_t size)
{
    uint32_t packet_max = mqtt_session_packet_max(session);
    size_t used = 0, more = 1;

    for (; more > 0 && used < size && is_open(session); used += more) {
        struct mqtt_packet packet;
        enum err err = mqtt_packet_next(data + used, size - used, &packet);

        more = 0;
        if (err == ERR_INVALID && session->version == 0 && data[used] == 'G') {
            mqtt_session_end(session, MQTT_MALFORMED,
                             "it began like HTTP's GET: WebSockets are not supported; connect with "
                             "mqtt:// or mqtts://");
        } else if (err == ERR_INVALID) {
            mqtt_session_end(session, MQTT_MALFORMED, err_detail());
        } else if (packet.size > (session->version == 0 ? HANDSHAKE_BYTES_MAX : packet_max)) {
            more = take_oversized(session, &packet, data + used, size - used);
        } else if (err == ERR_OK) {
            more = packet.size;
            take_packet(session, &packet);
            if (used == 0 && more < size && more >= TYPICAL_BYTES_MIN)
                mqtt_inbox_expect(&session->inbox, size / more - 1, size - more);
        }
    }
    return used;
}

/* A packet's own bytes do not count against it, so that one of any size gets through in the end. */
static void count_rest(struct mqtt_session *session)
{
    const struct node *node = worker_of(session)->node;
    uint64_t others = memory_used(BUDGET_FRAMES) - session->rest_counted;

    memory_hold(BUDGET_FRAMES, &session->rest_counted, session->rest.capacity);
    if (session->rest.failed) {
        mqtt_session_end(session, MQTT_BUSY, "no memory for a packet");
    } else if (session->rest.size > MEMORY_SMALL && others > memory_budget(BUDGET_FRAMES)) {
        (void)memory_refuse(BUDGET_FRAMES);
        mqtt_session_end(session, MQTT_BUSY, err_detail());
    } else if (session->rest.size > ALWAYS_BYTES_MAX &&
               atomic_load_explicit(&node->inflight_bytes, memory_order_relaxed) >
                   node->options.limits.inflight_bytes) {
        mqtt_session_end(session, MQTT_BUSY,
                         "limits.inflight_bytes has no room for a large packet");
    }
}

/* How many of `size` new bytes can belong to the packet that `rest` starts. */
static size_t rest_needs(const struct mqtt_session *session, size_t size)
{
    struct mqtt_packet packet;
    size_t needed = 1;

    if (mqtt_packet_next(session->rest.data, session->rest.size, &packet) == ERR_END &&
        packet.size > 0)
        needed = packet.size - session->rest.size;
    return needed < size ? needed : size;
}

static void take_bytes(struct mqtt_session *session, const uint8_t *data, size_t size)
{
    for (size_t used; size > 0 && is_open(session); data += used, size -= used) {
        if (session->skip > 0) {
            used = session->skip < size ? session->skip : size;
            session->skip -= (uint32_t)used;
        } else if (session->rest.size > 0) {
            used = rest_needs(session, size);
            bytes_put(&session->rest, data, used);
            if (session->rest.size % MEMORY_SMALL < used && !memory_is_wanted(BUDGET_FRAMES))
                session->rest_ms = session->heard_ms;
            if (take_packets(session, session->rest.data, session->rest.size) > 0)
                drop_rest(session);
            else
                count_rest(session);
        } else if ((used = take_packets(session, data, size)) < size && is_open(session)) {
            bytes_put(&session->rest, data + used, size - used);
            session->rest_ms = session->heard_ms;
            count_rest(session);
            return;
        }
    }
}

static void get_buffer(struct conn *conn, uint8_t **ret_buffer, size_t *ret_size)
{
    struct mqtt_session *session = session_of(conn);
    const struct node *node = worker_of(session)->node;
    /* Tiny packets take several times their size in the inbox. */
    uint64_t size = node->options.limits.inflight_bytes / 128;

    *ret_buffer = session->all->buffer;
    *ret_size = mqtt_inbox_is_crowded(node) ? READ_BYTES_CROWDED
                : size < READ_BYTES         ? (size_t)size
                                            : READ_BYTES;
}

static void read_bytes(struct conn *conn, const uint8_t *data, size_t size)
{
    struct mqtt_session *session = session_of(conn);

    if (!is_open(session))
        return;
    session->heard_ms = worker_now_ms();
    wake(session);
    take_bytes(session, data, size);
    mqtt_inbox_run(&session->inbox);
    update_reading(session);
}

/* ---- Time ---------------------------------------------------------------------------------- */

static void tick_session(struct mqtt_session *session, uint64_t now_ms)
{
    uint32_t idle_ms = worker_of(session)->node->options.limits.idle_ms;

    if (session->state.now == MQTT_SESSION_LINGERING && now_ms > session->out_ms + LINGER_MS)
        mqtt_session_abort(session, NULL);
    mqtt_inbox_tick(&session->inbox, now_ms);
    if (!is_open(session))
        return;
    /* The pause was ours, so it does not count as the peer's silence. */
    if (!session->conn.reading)
        session->heard_ms = session->rest_ms = now_ms;
    if (session->conn.queued_bytes == 0 || session->out_ms == 0)
        session->out_ms = now_ms;
    if (now_ms > session->out_ms + idle_ms)
        break_off(session, "the peer has not read its acknowledgments within limits.idle");
    else if (session->rest.size > MEMORY_SMALL && now_ms > session->rest_ms + idle_ms)
        mqtt_session_end(session, MQTT_FAILED, "a large packet took longer than limits.idle");
    else if (session->events->tick != NULL)
        session->events->tick(session, now_ms);
}

/* Whether the session waits for nothing but the peer's next packet. */
static bool is_idle(const struct mqtt_session *session)
{
    return is_open(session) && session->conn.reading && session->due_link == NULL &&
           session->conn.queued_bytes == 0 && session->rest.size == 0 &&
           mqtt_inbox_is_empty(&session->inbox);
}

static void timer_expired(struct wheel_timer *timer, uint64_t now_ms)
{
    struct mqtt_session *session = CONTAINER_OF(timer, struct mqtt_session, timer);
    uint64_t due_ms = 0;

    session->sleep_until_ms = 0;
    tick_session(session, now_ms);
    if (is_idle(session)) {
        session->out_ms = 0;
        due_ms = session->sleep_until_ms;
    }
    if (session->inbox.sparkplug != NULL && session->inbox.edge.tick_ms < due_ms)
        due_ms = session->inbox.edge.tick_ms;
    if (due_ms != UINT64_MAX)
        timer_wheel_set(&session->all->ticks, timer, due_ms);
}

/* ---- All sessions of a worker -------------------------------------------------------------- */

static struct mqtt_sessions *all_of(struct part *part)
{
    return CONTAINER_OF(part, struct mqtt_sessions, part);
}

static void flush(struct part *part)
{
    struct mqtt_sessions *all = all_of(part);

    while (all->due != NULL) {
        struct mqtt_session *session = all->due;

        leave_due(session);
        step(session);
    }
}

static void limit_layouts(struct mqtt_sessions *all)
{
    uint64_t bytes = memory_budget(BUDGET_SERIES_CACHE) / all->context.worker->node->worker_count;

    if (memory_pressure() != MEMORY_AMPLE)
        bytes = memory_is_short() ? 0 : bytes / LAYOUTS_PARTS;
    payload_cache_limit(all->context.payload, (size_t)bytes);
}

static void tick(struct part *part, uint64_t now_ms)
{
    struct mqtt_sessions *all = all_of(part);

    mqtt_lookups_tick(all->context.lookups);
    mqtt_tally_flush(&all->tally, all->context.worker->node);
    limit_layouts(all);
    timer_wheel_run(&all->ticks, now_ms, timer_expired);
}

static void drain(struct part *part)
{
    for (struct mqtt_session *each = all_of(part)->first; each != NULL; each = each->next)
        mqtt_session_end(each, MQTT_SHUTTING_DOWN, NULL);
}

static bool has_writes(struct part *part)
{
    for (struct mqtt_session *each = all_of(part)->first; each != NULL; each = each->next) {
        if (!mqtt_inbox_is_empty(&each->inbox))
            return true;
    }
    return false;
}

static bool has_clients(struct part *part)
{
    return all_of(part)->first != NULL;
}

static void close_all(struct part *part)
{
    all_of(part)->tally.slack = 0; /* No tick follows. */
    mqtt_tally_flush(&all_of(part)->tally, all_of(part)->context.worker->node);
    flush(part);
    for (struct mqtt_session *each = all_of(part)->first; each != NULL; each = each->next) {
        mqtt_session_abort(each, mqtt_inbox_is_empty(&each->inbox)
                                     ? NULL
                                     : "messages were not acknowledged: the node is shutting down");
    }
}

static void free_all(struct part *part)
{
    mqtt_lookups_free(all_of(part)->context.lookups);
    payload_free(all_of(part)->context.payload);
    free(all_of(part));
}

/* A payload_hold_fn. The ingest begins no request without a quarter of the budget, so that is left
 * for the rows of the message. */
static enum err hold_decoding(void *ctx, size_t bytes)
{
    struct mqtt_sessions *all = ctx;
    uint64_t budget = memory_budget(BUDGET_INGEST);

    if (bytes > budget / 2)
        return err_set(ERR_LIMIT,
                       "decoding it takes more than %llu bytes; split the message, or raise "
                       "memory.limit",
                       (unsigned long long)(budget / 2));
    if (bytes > 0 && !memory_fits(BUDGET_INGEST, bytes - all->decode_counted + budget / 4)) {
        (void)memory_refuse(BUDGET_INGEST);
        return ERR_NO_MEMORY;
    }
    memory_hold(BUDGET_INGEST, &all->decode_counted, bytes);
    return ERR_OK;
}

static const struct part_ops ops = {.flush = flush,
                                    .tick = tick,
                                    .drain = drain,
                                    .has_writes = has_writes,
                                    .has_clients = has_clients,
                                    .close = close_all,
                                    .free = free_all};

enum err mqtt_session_open_all(struct worker *worker)
{
    static const struct mqtt_inbox_events events = {
        .ack = acknowledge, .rebirth = request_rebirth, .progress = progress};
    struct mqtt_sessions *all = calloc(1, sizeof *all);

    if (all != NULL)
        all->context = (struct mqtt_inbox_context){worker,  ingest_of(worker),        payload_new(),
                                                   &events, mqtt_lookups_new(worker), &all->tally};
    if (all == NULL || all->context.payload == NULL || all->context.lookups == NULL) {
        if (all != NULL)
            free_all(&all->part);
        return err_set(ERR_NO_MEMORY, "MQTT sessions");
    }
    payload_limit(all->context.payload, hold_decoding, all);
    limit_layouts(all);
    all->tally.slack = (int64_t)(worker->node->options.limits.inflight_bytes / SLACK_PARTS /
                                 worker->node->worker_count);
    timer_wheel_init(&all->ticks);
    part_add(&worker->parts, &all->part, &ops);
    return ERR_OK;
}

bool mqtt_session_walk(struct worker *worker, const struct mqtt_session_events *events, bool begins,
                       void (*each)(struct mqtt_session *session))
{
    struct mqtt_sessions *all = all_of(part_find(&worker->parts, &ops));

    if (begins)
        all->cursor = all->first;
    for (uint32_t i = 0; i < ADMISSION_SLICE && all->cursor != NULL; i++) {
        struct mqtt_session *session = all->cursor;

        all->cursor = session->next;
        if (session->events == events && is_open(session))
            each(session);
    }
    return all->cursor != NULL;
}

void mqtt_session_init(struct mqtt_session *session, struct worker *worker,
                       const struct mqtt_session_events *events)
{
    static const struct conn_events conn_events = {.room = get_buffer,
                                                   .read = read_bytes,
                                                   .end = peer_ended,
                                                   .closed = closed,
                                                   .probe_after_s = PROBE_AFTER_S};
    struct mqtt_sessions *all = all_of(part_find(&worker->parts, &ops));

    *session = (struct mqtt_session){
        .inbox = {.context = &all->context, .from_broker = events->is_subscriber},
        .events = events,
        .all = all,
        .next = all->first,
        .link = &all->first};
    if (session->next != NULL)
        session->next->link = &session->next;
    all->first = session;
    sm_init(&session->state, states, MQTT_SESSION_STATES, MQTT_SESSION_NEW);
    conn_init(&session->conn, &worker->loop, &conn_events);
}

void mqtt_session_start(struct mqtt_session *session)
{
    sm_move(&session->state, MQTT_SESSION_OPEN);
    session->heard_ms = worker_now_ms();
    update_reading(session);
    make_due(session);
}
