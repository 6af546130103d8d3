/*
 * Wills after the end of their connections. test_mqtt_session.c tests which ends lead to them.
 */
#include "node/query/executor/database_list.h"
#include "node/write/mqtt/mqtt_trouble.h"
#include "node/write/mqtt/mqtt_will.h"
#include "storage/base/metric.h"
#include "tests/unit/node/write/ingest/ingest_fake.h"
#include "tests/unit/node/write/mqtt/lookup_fake.h"

static struct mqtt_inbox_context context = {.worker = &worker};
static struct mqtt_wills wills;

enum err database_list_resolve(struct worker *of, struct slice name, struct policy_storage *ret)
{
    (void)of;
    ret->size = (size_t)snprintf(ret->text, sizeof ret->text, "%.*s", (int)name.size, name.data);
    return ERR_OK;
}

static void start(void)
{
    open_ingest();
    answer_at_once = true;
    now_ms = 100000000;
    node.time.offset_ns = 1800000000 * (int64_t)NS_PER_S;
    worker.access_current = true;
    worker.phase = WORKER_RUNNING;
    context.ingest = ingest;
    context.payload = payload_new();
    context.lookups = mqtt_lookups_new(&worker);
}

static void stop(void)
{
    mqtt_will_close(&wills);
    cr_assert_eq(node.inflight_bytes, 0);
    mqtt_lookups_free(context.lookups);
    payload_free(context.payload);
    close_ingest();
}

static void pass(uint64_t ms)
{
    now_ms += ms;
    for (unsigned i = 0; i < 3; i++) {
        parts_tick(&worker.parts, now_ms);
        mqtt_will_tick(&wills, now_ms);
        do {
            while (sent_count > 0)
                answer_block();
            turn();
        } while (sent_count > 0);
    }
}

static void join(struct mqtt_roster_entry *entry, const char *identifier)
{
    struct worker *older;

    cr_assert_eq(mqtt_roster_join(entry, &worker, &(struct access_key){.kind = ACCESS_TRUSTED},
                                  slice_from_text(identifier), 1, &older),
                 ERR_OK, "a will that waits takes no session's place");
    cr_assert_null(older);
}

/* NULL: there is no memory for it. */
static struct mqtt_will *will_of(const struct mqtt_connect *connect)
{
    struct mqtt_will *will = NULL;
    enum err err = mqtt_will_new(&node, connect, &will);

    cr_assert_eq(err, will != NULL ? ERR_OK : ERR_LIMIT);
    return will;
}

static struct mqtt_will *new_will(const char *payload, uint32_t delay_s, uint32_t expiry_s)
{
    struct mqtt_connect connect = {
        .client_id = slice_from_text("dev"),
        .will = {slice_from_text("a"), slice_from_text(payload), delay_s}};

    mqtt_packet_set(&connect.properties, MQTT_SESSION_EXPIRY, expiry_s);
    return will_of(&connect);
}

static void disconnect(const char *identifier, struct mqtt_will *will, enum access_kind kind)
{
    struct mqtt_inbox inbox = {
        .context = &context, .database = "db", .key = {.kind = (uint8_t)kind}};
    struct mqtt_roster_entry entry = {0};

    join(&entry, identifier);
    mqtt_will_schedule(&wills, will, &inbox, &entry, now_ms);
}

Test(mqtt_will, it_waits_for_its_delay_but_not_beyond_its_session, .init = start, .fini = stop)
{
    disconnect("0", new_will("t v=0i", 60, 0), ACCESS_TRUSTED);
    disconnect("1", new_will("t v=1i", 60, 10), ACCESS_TRUSTED);
    disconnect("2", new_will("t v=2i", 60, 600), ACCESS_TRUSTED);
    disconnect("3", new_will("t v=3i", UINT32_MAX, UINT32_MAX), ACCESS_TRUSTED);
    pass(5000);
    expect_stored(0, 1);
    pass(5000);
    expect_stored(0, 2);
    pass(50000);
    expect_stored(0, 3);
    pass(MQTT_WILL_DELAY_S_MAX * 1000);
    expect_stored(0, 4);
    cr_assert(wills.first == NULL && metric_sum(METRIC_MQTT_WILLS) == 4);
}

Test(mqtt_will, a_client_that_was_back_cancels_it_and_shutdown_ends_the_wait, .init = start,
     .fini = stop)
{
    struct mqtt_roster_entry back = {0};

    disconnect("gone", new_will("t v=0i", 60, 60), ACCESS_TRUSTED);
    disconnect("back", new_will("t v=1i", 60, 60), ACCESS_TRUSTED);
    join(&back, "back");
    mqtt_roster_leave(&back);
    worker.phase = WORKER_HANDING_OVER;
    pass(100);
    expect_stored(0, 1);
    cr_assert(wills.first == NULL && metric_sum(METRIC_MQTT_WILLS_LOST) == 0);
}

Test(mqtt_will, it_outlasts_an_outage_but_needs_its_permission, .init = start, .fini = stop)
{
    disconnect("denied", new_will("t v=1i", 0, 0), ACCESS_NOBODY);
    disconnect("late", new_will("t v=0i", 0, 0), ACCESS_TRUSTED);
    node.disk_state.full = true;
    for (unsigned i = 0; i < 5; i++)
        pass(TIME_LIMIT_MQTT_RETRY_MS);
    cr_assert(stored_rows == 0 && metric_sum(METRIC_MQTT_WILLS_LOST) == 1);
    cr_assert_not(mqtt_trouble_is_blocked(), "no client waits for a will");
    node.disk_state.full = false;
    pass(100);
    expect_stored(0, 1);
    cr_assert_null(wills.first);
}

Test(mqtt_will, memory_is_bounded_and_each_loss_is_counted, .init = start, .fini = stop)
{
    struct mqtt_will *will;
    char identifier[16];
    unsigned count = 0;

    node.options.limits.inflight_bytes = 1 << 20;
    node.disk_state.full = true;
    while ((will = new_will("t v=0i", 0, 0)) != NULL) {
        (void)snprintf(identifier, sizeof identifier, "%u", count++);
        disconnect(identifier, will, ACCESS_TRUSTED);
        cr_assert_lt(count, 2000);
    }
    pass(100);
    cr_assert(count > MQTT_WILL_STORING_MAX && wills.storing == MQTT_WILL_STORING_MAX);
    mqtt_will_close(&wills);
    cr_assert_eq(metric_sum(METRIC_MQTT_WILLS_LOST), count);
    will = new_will("t v=0i", 0, 0);
    cr_assert_not_null(will);
    mqtt_will_free(will);
}

/* The rebirth request that follows has no connection to go to. */
Test(mqtt_will, sparkplug_data_without_a_birth_is_left_out_and_not_retried, .init = start,
     .fini = stop)
{
    struct mqtt_connect connect = {.client_id = slice_from_text("dev"),
                                   .will = {slice_from_text("spBv1.0/g/NDATA/n"),
                                            slice_from_text("\x12\x04\x10\x01\x50\x02"), 0}};

    disconnect("edge", will_of(&connect), ACCESS_TRUSTED);
    pass(100);
    cr_assert(wills.first == NULL && stored_rows == 0);
    cr_assert_eq(mqtt_stats_get(NULL).of[MQTT_COUNT_LEFT_OUT], 1);
}
