/*
 * How an inbox keeps dead letters and ties, against a played site.
 * test_mqtt_session.c covers the rest.
 */
#include "node/query/executor/database_list.h"
#include "node/worker/port_flows.h"
#include "node/write/mqtt/mqtt_inbox.h"
#include "node/write/mqtt/mqtt_trouble.h"
#include "tests/support/seed.h"
#include "tests/unit/node/write/ingest/ingest_fake.h"
#include "tests/unit/node/write/mqtt/lookup_fake.h"

static struct mqtt_inbox_context context;
static struct mqtt_inbox inbox;
static unsigned added, acked;
static enum err failure;

enum err database_list_resolve(struct worker *of, struct slice name, struct policy_storage *ret)
{
    (void)of;
    cr_assert(policy_join(name, slice_from_text(""), ret));
    return ERR_OK;
}

static void on_ack(struct mqtt_inbox *of, uint8_t qos, struct mqtt_ack ack)
{
    (void)of;
    (void)qos;
    cr_assert_eq(ack.id, ++acked);
}

static void on_progress(struct mqtt_inbox *of, enum err err)
{
    (void)of;
    failure = err;
}

static void start(void)
{
    static const struct mqtt_inbox_events events = {.ack = on_ack, .progress = on_progress};

    open_ingest();
    node.time.offset_ns = 1800000000 * (int64_t)NS_PER_S;
    node.options.mqtt.rejected_bytes = 1 << 20;
    worker.access_current = true;
    context = (struct mqtt_inbox_context){.worker = &worker,
                                          .ingest = ingest,
                                          .payload = payload_new(),
                                          .events = &events,
                                          .lookups = mqtt_lookups_new(&worker)};
    inbox = (struct mqtt_inbox){
        .context = &context, .database = "db", .key.kind = ACCESS_TRUSTED, .name = "dev"};
}

static void stop(void)
{
    mqtt_inbox_fini(&inbox);
    turn();
    cr_assert_eq(inbox.reason_bytes, 0);
    cr_assert_eq(node.inflight_bytes, 0);
    payload_free(context.payload);
    mqtt_lookups_free(context.lookups);
    close_ingest();
}

static void publish(const char *payload)
{
    struct mqtt_publish message = {.topic = slice_from_text("a"),
                                   .payload = slice_from_text(payload),
                                   .id = (uint16_t)++added,
                                   .qos = 1};

    cr_assert(mqtt_inbox_add(&inbox, &message, MQTT_INBOX_MESSAGE));
    mqtt_inbox_run(&inbox);
    turn();
}

/* Decide all types, until a block is sent or nothing is in flight. */
static void decide_all(void)
{
    for (unsigned i = 0; sent_count == 0 && ingest->requests > 0; i++) {
        cr_assert_lt(i, 3000);
        while (asked_count > 0)
            decide(asked[--asked_count]);
        turn();
    }
}

static void respond(void)
{
    for (decide_all(); sent_count > 0; decide_all()) {
        answer_block();
        turn();
    }
}

static void retry(void)
{
    mqtt_inbox_tick(&inbox, now_ms += 100);
    turn();
}

static uint64_t counted(enum mqtt_count count)
{
    return mqtt_stats_get(NULL).of[count];
}

Test(mqtt_inbox, a_letter_is_committed_before_its_acknowledgment_and_retried_as_it_is,
     .init = start)
{
    enum { SKIP = sizeof(struct entry_header) };
    struct buf *first;

    publish("{0");
    respond();
    publish("{1");
    decide_all();
    first = buf_ref(sent[0]->entry);
    refuse = ERR_TOO_OLD; /* For the row of another client. */
    respond();
    cr_assert_eq(acked, 1);
    refuse = ERR_OK;
    retry();
    decide_all();
    cr_assert_eq(sent[0]->entry->size, first->size);
    cr_assert_arr_eq(sent[0]->entry->bytes + SKIP, first->bytes + SKIP, first->size - SKIP);
    buf_unref(first);
    cr_assert_eq(acked, 1);
    respond();
    cr_assert(acked == 2 && stored_rows == 2 && counted(MQTT_COUNT_KEPT) == 2);
    stop();
}

Test(mqtt_inbox, a_letter_that_can_never_be_stored_blocks_nothing, .init = start)
{
    publish("{");
    publish("null");
    refuse_types(ERR_NOT_FOUND);
    respond();
    cr_assert(acked == 2 && failure == ERR_OK && counted(MQTT_COUNT_DISCARDED) == 1);
    cr_assert_eq(mqtt_trouble_last_discard().code, ERR_NOT_FOUND);
    stop();
}

Test(mqtt_inbox, a_letter_waits_for_the_time_of_the_site, .init = start)
{
    node.time.offset_ns = SITE_TIME_UNKNOWN;
    publish("{");
    respond();
    cr_assert_eq(acked, 0);
    node.time.offset_ns = 1800000000 * (int64_t)NS_PER_S;
    retry();
    respond();
    cr_assert(acked == 1 && stored_rows == 1);
    stop();
}

Test(mqtt_inbox, a_site_that_stores_nothing_gets_nothing_acknowledged, .init = start)
{
    struct mqtt_trouble blocked[MQTT_TROUBLE_BLOCKED_MAX];

    refuse = ERR_TOO_OLD;
    publish("{");
    for (respond(); failure == ERR_OK; respond())
        retry();
    cr_assert(acked == 0 && counted(MQTT_COUNT_DISCARDED) == 0);
    cr_assert_eq(mqtt_trouble_blocked(now_ms, blocked), 1);
    stop();
}

/* Blocks fail at random, and the budget runs out on the way. */
Test(mqtt_inbox, each_message_that_loses_something_is_kept_or_counted_once, .init = start)
{
    static const char *const payloads[] = {"t v=1i", "{", "{\"\":1}", "{\"ok\":1,\"\":2}", ""};
    uint64_t random = seed_of_run("mqtt_inbox");
    unsigned lossy = 0;

    node.options.mqtt.rejected_bytes = 40000;
    while (added < 1000 || acked < added) {
        unsigned at = (unsigned)seed_below(&random, 5);

        if (added < 1000 && added - acked < 20) {
            publish(payloads[at]);
            lossy += at >= 1 && at <= 3;
        }
        refuse = seed_below(&random, 10) == 0 ? ERR_TOO_OLD : ERR_OK;
        decide_all();
        if (sent_count > 0 && seed_below(&random, 2) == 0)
            answer_block();
        if (inbox.runs == NULL)
            retry();
        turn();
        cr_assert_eq(failure, ERR_OK);
    }
    respond();
    cr_assert(counted(MQTT_COUNT_KEPT) > 100 && counted(MQTT_COUNT_DISCARDED) > 100);
    cr_assert_eq(counted(MQTT_COUNT_KEPT) + counted(MQTT_COUNT_DISCARDED), lossy);
    stop();
}

/* Without its first time, the retry would be a repeat of the first row, and store nothing new. */
Test(mqtt_inbox, a_value_that_has_returned_is_retried_at_its_own_time, .init = start)
{
    enum { SKIP = sizeof(struct entry_header) };
    struct buf *first;

    publish("{\"ts\":1800000000,\"on\":true}");
    publish("{\"ts\":1800000000,\"on\":false}");
    respond();
    publish("{\"ts\":1800000000,\"on\":true}");
    decide_all();
    first = buf_ref(sent[0]->entry);
    refuse = ERR_TOO_OLD;
    respond();
    refuse = ERR_OK;
    retry();
    decide_all();
    cr_assert_eq(sent[0]->entry->size, first->size);
    cr_assert_arr_eq(sent[0]->entry->bytes + SKIP, first->bytes + SKIP, first->size - SKIP);
    buf_unref(first);
    respond();
    cr_assert(acked == 3 && stored_rows == 3);
    stop();
}

Test(mqtt_inbox, a_letter_beyond_the_series_limit_is_counted_as_discarded, .init = start)
{
    publish("{");
    decide_all();
    cr_assert_eq(sent_count, 1);
    sent[0]->ids = malloc(sizeof *sent[0]->ids);
    cr_assert_not_null(sent[0]->ids);
    sent[0]->ids[0] = BLOCK_ID_NONE;
    sent[0]->id_count = 1;
    refuse = ERR_LIMIT;
    answer_block();
    refuse = ERR_OK;
    turn();
    respond();
    cr_assert(acked == 1 && failure == ERR_OK);
    cr_assert(counted(MQTT_COUNT_DISCARDED) == 1 && counted(MQTT_COUNT_KEPT) == 0);
    cr_assert_eq(mqtt_trouble_last_discard().code, ERR_LIMIT);
    stop();
}

static void take_flow(void *ctx, const struct flow *flow)
{
    *(struct flow *)ctx = *flow;
}

static struct flow reported(void)
{
    struct flow flow = {0};

    port_flows_each(take_flow, &flow);
    return flow;
}

Test(mqtt_inbox, a_kept_message_is_a_warning_and_a_discarded_one_a_loss, .init = start)
{
    publish("{\"x\":1}");
    respond();
    cr_expect_str_empty(reported().warning);
    publish("{0");
    respond();
    cr_expect(strstr(reported().warning, "was rejected: JSON") != NULL && reported().lost == 0);
    node.options.mqtt.rejected_bytes = 0;
    publish("[{\"mac\":\"a\",\"x\":1},{\"mac\":\"b\",\"x\":2}]");
    respond();
    cr_expect_not_null(strstr(reported().warning, "set tags: [\"mac\"]"));
    cr_expect(reported().lost == 0 && counted(MQTT_COUNT_DISCARDED) == 0, "its values are stored");
    publish("{1");
    respond();
    cr_expect(reported().lost == 1 && strstr(reported().loss, "mqtt.rejected_bytes") != NULL);
    cr_expect(acked == 4 && strcmp(reported().database, "db") == 0);
    stop();
}

/* Each second has a message that opens a run, and then one with a timestamp that stands still. The
 * run takes that one by its layout, unless a text makes it unusual. */
static void send_by_a_stopped_clock(const char *more, bool is_resent)
{
    char text[64];

    publish("{\"x\":1}");
    respond();
    node.options.mqtt.rejected_bytes = 1 << 30;
    node.time.offset_ns += 100 * NS_PER_S; /* No series has to be read any more. */
    (void)snprintf(text, sizeof text, "{\"ts\":1800000097,\"x\":1%s}", more);
    for (int second = 0; second < 40; second++, node.time.offset_ns += NS_PER_S) {
        for (int i = 0; i < 2; i++) {
            struct mqtt_publish message = {.topic = slice_from_text(i == 0 ? "a" : "b"),
                                           .payload = slice_from_text(i == 0 ? "{\"x\":1}" : text),
                                           .id = (uint16_t)++added,
                                           .qos = 1,
                                           .duplicate = is_resent};

            cr_assert(mqtt_inbox_add(&inbox, &message, MQTT_INBOX_MESSAGE));
        }
        mqtt_inbox_run(&inbox);
        turn();
        respond();
    }
    cr_expect_eq(acked, added);
    cr_expect_eq(counted(MQTT_COUNT_KEPT), is_resent ? 0 : 40 - 2, "all from the third second on");
    cr_expect_eq(strstr(reported().warning, "timestamps stand still") != NULL, !is_resent);
    stop();
}

Test(mqtt_inbox, a_stopped_clock_is_a_warning_in_a_run, .init = start)
{
    send_by_a_stopped_clock("", false);
}

Test(mqtt_inbox, a_stopped_clock_is_a_warning_outside_a_run, .init = start)
{
    send_by_a_stopped_clock(",\"state\":\"on\"", false);
}

Test(mqtt_inbox, resends_are_no_stopped_clock, .init = start)
{
    send_by_a_stopped_clock("", true);
}

Test(mqtt_inbox, only_messages_with_qos_0_are_lost_with_their_connection, .init = start)
{
    struct mqtt_publish message = {.topic = slice_from_text("a"), .payload = slice_from_text("1")};

    for (unsigned i = 0; i < 3; i++) {
        message.qos = i == 0;
        cr_assert(mqtt_inbox_add(&inbox, &message, MQTT_INBOX_MESSAGE));
    }
    stop();
    cr_expect_eq(reported().lost, 2);
}

Test(mqtt_inbox, one_that_is_never_empty_reuses_its_buffers, .init = start)
{
    char text[32];

    answer_at_once = true;
    for (unsigned i = 0; i < 500; i++) {
        (void)snprintf(text, sizeof text, "t v=%ui", i);
        publish(text);
        while (acked < i) {
            decide_all();
            answer_block();
            turn();
        }
        cr_assert_not(mqtt_inbox_is_empty(&inbox));
        cr_assert_leq(inbox.messages.capacity + inbox.text.capacity, 1024);
        decide_all();
    }
    respond();
    expect_stored(0, 500);
    stop();
}
