#include "node/write/mqtt/mqtt_will.h"

#include <stdlib.h>

#include "client/common/payload/sparkplug.h"
#include "node/write/mqtt/mqtt_trouble.h"
#include "storage/base/log_line.h"
#include "storage/base/metric.h"

enum {
    CONNECTION_BYTES = 512,
    INFLIGHT_PARTS = 4,
    /* TCP's probes find a dead peer within this time, so a client with a longer silence was alive
     * for the rest of it. */
    SILENCE_MS_MAX = 15 * 60 * 1000,
};

/* One attempt to store a will. */
struct attempt {
    struct mqtt_inbox inbox;
    struct mqtt_will *will;
    enum err err; /* Why the inbox has failed. */
};

struct mqtt_will {
    struct mqtt_will *next;
    struct attempt *attempt;     /* Owned; NULL: the will is waiting. */
    struct sparkplug *sparkplug; /* Owned, until the first attempt; may be NULL. */
    const char *database;        /* Borrowed from the settings. */
    bool follows_database;
    struct mqtt_roster_entry entry;
    struct access_key key;
    char name[MQTT_SOURCE_MAX];
    uint64_t heard_ms, due_ms;
    int64_t time_ns; /* Its timestamp if `is_dated`, and otherwise the earliest that it may get. */
    bool is_dated;
    uint32_t delay_s;
    uint16_t topic_size, payload_size, client_size;
    char text[]; /* The topic, the payload and the client identifier. */
};

static _Atomic uint64_t bytes_held; /* By the wills of all workers. */

static void report_loss(const char *name, const char *why)
{
    metric_add(METRIC_MQTT_WILLS_LOST, 1);
    log_every(10000, LOG_WARN, "mqtt: dropped the will of \"%s\": %s", name, why);
}

/* ---- While the client is connected --------------------------------------------------------- */

static uint32_t delay_of(const struct mqtt_connect *connect)
{
    uint32_t most = mqtt_packet_number(&connect->properties, MQTT_SESSION_EXPIRY, 0);

    most = most < MQTT_WILL_DELAY_S_MAX ? most : MQTT_WILL_DELAY_S_MAX;
    return connect->will.delay_s < most ? connect->will.delay_s : most;
}

enum err mqtt_will_new(const struct node *node, const struct mqtt_connect *connect,
                       struct mqtt_will **ret_will)
{
    struct slice topic = connect->will.topic, payload = connect->will.payload;
    size_t size = sizeof(struct mqtt_will) + topic.size + payload.size + connect->client_id.size;
    uint64_t most = (uint64_t)node->options.limits.connections * CONNECTION_BYTES +
                    node->options.limits.inflight_bytes / INFLIGHT_PARTS;
    struct mqtt_will *will;

    if (topic.size == 0) {
        *ret_will = NULL;
        return ERR_OK;
    }
    will = atomic_fetch_add(&bytes_held, size) + size <= most ? malloc(size) : NULL;
    if (will == NULL) {
        atomic_fetch_sub(&bytes_held, size);
        return err_set(ERR_LIMIT, "there is no memory for the client's will: raise "
                                  "limits.inflight_bytes, or use shorter wills");
    }
    *will = (struct mqtt_will){.delay_s = delay_of(connect),
                               .topic_size = (uint16_t)topic.size,
                               .payload_size = (uint16_t)payload.size,
                               .client_size = (uint16_t)connect->client_id.size};
    memcpy(will->text, topic.data, topic.size);
    memcpy(will->text + topic.size, payload.data, payload.size);
    memcpy(will->text + topic.size + payload.size, connect->client_id.data, will->client_size);
    *ret_will = will;
    return ERR_OK;
}

void mqtt_will_free(struct mqtt_will *will)
{
    if (will == NULL)
        return;
    CHECK(will->attempt == NULL);
    atomic_fetch_sub(&bytes_held,
                     sizeof *will + will->topic_size + will->payload_size + will->client_size);
    mqtt_roster_leave(&will->entry);
    sparkplug_free(will->sparkplug);
    free(will);
}

/* ---- Storing ------------------------------------------------------------------------------- */

static void ignore_rebirth(struct mqtt_inbox *inbox, const struct mqtt_publish *request)
{
    (void)inbox, (void)request;
}

static void progress(struct mqtt_inbox *inbox, enum err err)
{
    struct attempt *attempt = CONTAINER_OF(inbox, struct attempt, inbox);

    attempt->err = err;
    if (mqtt_trouble_is_lasting(err))
        report_loss(attempt->will->name, err_detail());
}

void mqtt_will_schedule(struct mqtt_wills *wills, struct mqtt_will *will, struct mqtt_inbox *inbox,
                        struct mqtt_roster_entry *entry, uint64_t heard_ms)
{
    /* A will has QoS 0, so it is never acknowledged. */
    static const struct mqtt_inbox_events events = {.rebirth = ignore_rebirth,
                                                    .progress = progress};
    uint64_t now_ms = worker_now_ms();

    wills->context = *inbox->context;
    wills->context.events = &events;
    mqtt_roster_park(entry, &will->entry);
    will->sparkplug = inbox->sparkplug;
    inbox->sparkplug = NULL;
    will->database = inbox->database;
    will->follows_database = inbox->follows_database;
    will->key = inbox->key;
    memcpy(will->name, inbox->name, sizeof will->name);
    will->heard_ms = now_ms > heard_ms + SILENCE_MS_MAX ? now_ms - SILENCE_MS_MAX : heard_ms;
    will->due_ms = now_ms + will->delay_s * UINT64_C(1000);
    will->time_ns = inbox->next_ns;
    will->next = wills->first;
    wills->first = will;
}

/* False: the site's time is unknown. */
static bool date(struct mqtt_will *will, const struct node *node)
{
    int64_t now_ns = site_time_now(&node->time), heard_ns;

    if (will->is_dated || now_ns <= SITE_TIME_UNKNOWN)
        return will->is_dated;
    /* Milliseconds are truncated, so one more is certain to be early enough. */
    heard_ns = now_ns - (int64_t)((worker_now_ms() - will->heard_ms + 1) * NS_PER_MS);
    will->time_ns = heard_ns > will->time_ns ? heard_ns : will->time_ns;
    will->is_dated = true;
    return true;
}

static void end_attempt(struct mqtt_wills *wills, struct mqtt_will *will)
{
    mqtt_inbox_fini(&will->attempt->inbox);
    free(will->attempt);
    will->attempt = NULL;
    wills->storing--;
}

/* Without memory, the will keeps waiting. */
static void begin_attempt(struct mqtt_wills *wills, struct mqtt_will *will)
{
    struct mqtt_publish message = {.topic = {will->text, will->topic_size},
                                   .payload = {will->text + will->topic_size, will->payload_size}};
    struct slice client = {message.payload.data + will->payload_size, will->client_size};
    struct mqtt_inbox *inbox;

    will->attempt = malloc(sizeof *will->attempt);
    if (will->attempt == NULL)
        return;
    wills->storing++;
    *will->attempt = (struct attempt){.inbox = {.context = &wills->context,
                                                .database = will->database,
                                                .follows_database = will->follows_database,
                                                .key = will->key,
                                                .next_ns = will->time_ns,
                                                .is_will = true,
                                                .sparkplug = will->sparkplug},
                                      .will = will};
    will->sparkplug = NULL;
    inbox = &will->attempt->inbox;
    memcpy(inbox->name, will->name, sizeof inbox->name);
    if (mqtt_inbox_set_client(inbox, client) &&
        mqtt_inbox_add(inbox, &message,
                       mqtt_packet_topic_is_valid(message.topic) ? MQTT_INBOX_MESSAGE
                                                                 : MQTT_INBOX_BAD_TOPIC))
        mqtt_inbox_run(inbox);
    else
        end_attempt(wills, will);
}

/* Returns whether the will is done. */
static bool step(struct mqtt_wills *wills, struct mqtt_will *will, uint64_t now_ms)
{
    const struct worker *worker = wills->context.worker;
    enum err err;

    if (will->attempt == NULL) {
        if (mqtt_roster_is_replaced(&will->entry))
            return true;
        if ((now_ms >= will->due_ms || worker->phase != WORKER_RUNNING) &&
            wills->storing < MQTT_WILL_STORING_MAX && date(will, worker->node))
            begin_attempt(wills, will);
        return false;
    }
    mqtt_inbox_tick(&will->attempt->inbox, now_ms);
    if (!mqtt_inbox_is_empty(&will->attempt->inbox))
        return false;
    err = will->attempt->err;
    end_attempt(wills, will);
    if (err == ERR_OK)
        metric_add(METRIC_MQTT_WILLS, 1);
    return err == ERR_OK || mqtt_trouble_is_lasting(err);
}

void mqtt_will_tick(struct mqtt_wills *wills, uint64_t now_ms)
{
    for (struct mqtt_will **link = &wills->first; *link != NULL;) {
        struct mqtt_will *will = *link;

        if (step(wills, will, now_ms)) {
            *link = will->next;
            mqtt_will_free(will);
        } else {
            link = &will->next;
        }
    }
}

void mqtt_will_close(struct mqtt_wills *wills)
{
    while (wills->first != NULL) {
        struct mqtt_will *will = wills->first;

        wills->first = will->next;
        if (will->attempt != NULL)
            end_attempt(wills, will);
        if (!mqtt_roster_is_replaced(&will->entry))
            report_loss(will->name, "the node shut down before it was stored");
        mqtt_will_free(will);
    }
}
