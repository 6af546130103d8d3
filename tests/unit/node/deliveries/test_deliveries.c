/*
 * Which refusals stop a sender, and which are only a warning.
 */
#include <criterion/criterion.h>
#include <stdio.h>

#include "client/common/protocol/access_revoked.h"
#include "node/deliveries/deliveries.h"
#include "node/worker/report_table.h"

static uint64_t now_ms = 1000000;
static char stopped[2048], warned[2048]; /* The parts of the records, each with a semicolon. */
static struct flow last;

static struct access_key token(uint8_t number)
{
    return (struct access_key){ACCESS_TOKEN, .hash = {number}};
}

static struct deliveries_peer sender_at(uint8_t host, const struct access_key *key,
                                        const char *device)
{
    struct deliveries_peer sender = {device != NULL ? PORT_FLOWS_MQTT : PORT_FLOWS_OTLP, .key = key,
                                     .device = device != NULL && device[0] != '\0' ? device : NULL};

    sender.address.s6_addr[15] = host;
    sender.address.s6_addr[0] = 1;
    return sender;
}

static void take(void *ctx, const struct flow *flow)
{
    char *parts = flow_has_stopped(flow) ? stopped : warned;

    (void)ctx;
    (void)snprintf(parts + strlen(parts), sizeof stopped - strlen(parts), "%s;", flow->part);
    last = *flow;
}

static void pass(uint64_t seconds)
{
    now_ms += seconds * 1000;
    stopped[0] = warned[0] = '\0';
    deliveries_each(now_ms, take, NULL);
}

static void deliver(struct deliveries_peer sender)
{
    (void)deliveries_add(&sender, now_ms);
}

static void deliver_regularly(struct deliveries_peer sender)
{
    for (int i = 0; i < 3; i++, pass(1))
        deliver(sender);
}

static void refuse(struct deliveries_peer sender, enum deliveries_reason reason)
{
    deliveries_refuse(&sender, reason, "no\n\x9b", NULL, now_ms);
}

static void keep_refusing(struct deliveries_peer sender, enum deliveries_reason reason, int seconds)
{
    for (int i = 0; i < seconds; i++, pass(1))
        refuse(sender, reason);
}

Test(deliveries, the_example_of_the_readme)
{
    struct access_key revoked = token(1), renewed = token(2);

    for (int second = 0; second <= 20; second += 10, pass(5)) {
        deliver(sender_at(1, &revoked, "press"));
        if (second < 20)
            pass(5);
    }
    for (int second = 25; second <= 35; second += 5) {
        cr_assert_str_empty(stopped, "before second %d", second);
        refuse(sender_at(1, &revoked, "press"), DELIVERIES_LOGIN);
        pass(5);
    }
    cr_assert_str_eq(stopped, "device \"press\";");
    pass(20);
    deliver(sender_at(1, &renewed, "press"));
    pass(1);
    cr_assert_str_empty(stopped);
    cr_assert_str_empty(warned);
}

Test(deliveries, a_refusal_on_a_worker_with_an_older_clock_does_not_shorten_the_streak)
{
    struct access_key key = token(1);

    deliver_regularly(sender_at(1, &key, "a"));
    keep_refusing(sender_at(1, &key, "a"), DELIVERIES_ROWS, 11);
    now_ms -= 12000;
    refuse(sender_at(1, &key, "a"), DELIVERIES_ROWS);
    pass(12);
    cr_assert_str_eq(stopped, "device \"a\";");
}

Test(deliveries, an_impossible_history_of_a_peer_is_ignored)
{
    const struct deliveries_history histories[] = {
        {.count = 0}, {.count = 4}, {.count = 1, .interval_ms = UINT32_MAX}};
    struct deliveries_history found;

    for (size_t i = 0; i < sizeof histories / sizeof *histories; i++) {
        deliveries_learn(2, &histories[i], now_ms);
        cr_assert_not(deliveries_find(2, now_ms, &found), "history %zu", i);
    }
}

Test(deliveries, devices_with_a_revoked_token_stop_alone_until_each_delivers_with_another)
{
    struct access_key shared = token(1), next = token(2);

    deliver_regularly(sender_at(1, &shared, "a"));
    deliver_regularly(sender_at(1, &shared, "b"));
    refuse(sender_at(1, &shared, "a"), DELIVERIES_LOGIN); /* It gives up. */
    keep_refusing(sender_at(2, &shared, "b"), DELIVERIES_LOGIN, 15);
    pass(3600);
    cr_assert_str_eq(stopped, "device \"a\";device \"b\";");
    deliver(sender_at(3, &next, "a"));
    pass(1);
    cr_assert_str_eq(stopped, "device \"b\";");
    cr_assert_str_empty(warned);
}

Test(deliveries, a_device_with_random_identifiers_stops_until_a_successor_delivers)
{
    struct access_key old = token(1), next = token(2);
    char name[16];

    deliver(sender_at(1, &old, "first"));
    for (int i = 0; i < 15; i++, pass(1)) {
        (void)snprintf(name, sizeof name, "random-%d", i);
        refuse(sender_at(1, &old, name), DELIVERIES_LOGIN);
    }
    cr_assert_str_eq(stopped, "the sender at 100::1;");
    deliver(sender_at(1, &next, "last"));
    pass(1);
    cr_assert_str_empty(stopped);
}

Test(deliveries, a_flood_of_unknown_senders_is_escaped_and_neither_stops_nor_hides_anyone)
{
    struct access_key known = token(0);

    deliver_regularly(sender_at(1, &known, NULL));
    keep_refusing(sender_at(1, &known, NULL), DELIVERIES_LOGIN, 11);
    for (int i = 0; i < 30; i++, pass(1)) {
        for (uint8_t host = 1; host < 255; host++) {
            struct access_key wrong = token(host);

            refuse(sender_at(host, &wrong, NULL), DELIVERIES_LOGIN);
        }
    }
    cr_assert_str_eq(stopped, "the sender at 100::1;");
    cr_assert_str_eq(last.warning, "refusals: 1; the last: no??");
    cr_assert_not_null(report_table_lost(REPORT_UNKNOWN, now_ms));
}

Test(deliveries, failed_handshakes_stop_the_sender_at_that_address_that_fell_silent)
{
    struct access_key key = token(1), wrong = token(2);

    for (int i = 0; i < 60; i++, pass(1)) {
        refuse(sender_at(1, &wrong, "stray"), DELIVERIES_LOGIN);
        deliver(sender_at(1, &key, "healthy"));
        if (i < 5)
            deliver(sender_at(1, &key, "switched off"));
        cr_assert_str_empty(stopped);
    }
    pass(100);
    deliver_regularly(sender_at(1, &key, "broken"));
    deliver_regularly(sender_at(2, &key, "elsewhere"));
    for (int i = 0; i < 25; i++, pass(1)) {
        refuse(sender_at(1, NULL, ""), DELIVERIES_HANDSHAKE);
        deliver(sender_at(1, &key, "healthy"));
    }
    cr_assert_str_eq(stopped, "device \"broken\";");
    deliver(sender_at(1, &key, "broken"));
    pass(1);
    cr_assert(stopped[0] == '\0' && warned[0] == '\0');
}

Test(deliveries, typos_and_bad_batches_between_good_ones_stop_nobody)
{
    struct access_key key = token(1), typo = token(2);

    deliver_regularly(sender_at(1, &key, NULL));
    for (int i = 0; i < 3; i++, pass(15))
        refuse(sender_at(1, &typo, NULL), DELIVERIES_LOGIN);
    cr_assert_str_empty(stopped);
    cr_assert_str_eq(warned, "unknown senders at 100::1;");
    for (int i = 0; i < 3; i++) {
        deliver(sender_at(1, &key, NULL));
        keep_refusing(sender_at(1, &key, NULL), DELIVERIES_ROWS, 40);
        cr_assert_str_empty(stopped);
    }
    keep_refusing(sender_at(1, &key, NULL), DELIVERIES_ROWS, 30);
    cr_assert_str_eq(stopped, "the sender at 100::1;");
    pass(70);
    cr_assert_str_empty(stopped, "it no longer tries");
}

Test(deliveries, a_slow_sender_stops_after_three_refused_batches)
{
    for (int i = 0; i < 3; i++, pass(300))
        deliver(sender_at(1, NULL, NULL));
    for (int i = 0; i < 3; i++, pass(300)) {
        cr_assert_str_empty(stopped);
        refuse(sender_at(1, NULL, NULL), DELIVERIES_ROWS);
    }
    cr_assert_str_eq(stopped, "the sender at 100::1;");
}

Test(deliveries, a_probe_is_a_warning_only_if_no_delivery_follows)
{
    struct access_key key = token(1);
    struct deliveries_peer agent = sender_at(1, &key, NULL);

    for (int i = 0; i < 2; i++, pass(10)) {
        refuse(agent, DELIVERIES_PROBE);
        deliveries_excuse(&agent, false, now_ms);
        refuse(sender_at(1, NULL, NULL), DELIVERIES_LOGIN);
        deliveries_excuse(&agent, true, now_ms);
    }
    cr_assert_str_empty(warned);
    keep_refusing(agent, DELIVERIES_PROBE, 10);
    cr_assert_str_not_empty(warned);
}

Test(deliveries, clones_are_listed_while_they_keep_replacing_each_other)
{
    struct deliveries_peer clone = sender_at(1, NULL, "twin");

    for (int i = 0; i < 3; i++, pass(2)) {
        cr_assert_str_empty(warned);
        deliveries_take_over(&clone, now_ms);
    }
    cr_assert_str_eq(warned, "device \"twin\";");
    pass(60);
    cr_assert_str_empty(warned);
}

static void count_shared(void *count, uint64_t key, const void *record, size_t size)
{
    struct deliveries_history history;

    (void)record, (void)size;
    *(int *)count += deliveries_find(key, now_ms, &history);
}

Test(deliveries, a_token_is_told_to_the_other_nodes_at_first_and_then_once_an_hour)
{
    struct access_key key = token(1);
    int shared = 0;

    for (int minute = 0; minute <= 180; minute++, pass(60)) {
        deliver(sender_at(1, &key, NULL));
        (void)report_table_each(REPORT_SENDER_REQUESTED, now_ms, count_shared, &shared);
    }
    cr_assert_eq(shared, 1 + 3);
}

Test(deliveries, one_that_keeps_being_deferred_is_behind_although_it_delivers)
{
    struct access_key key = token(1);
    struct deliveries_peer sender = sender_at(1, &key, NULL);

    for (int second = 0; second <= 60; second += 10, pass(10)) {
        cr_assert_str_empty(stopped, "after %d s", second);
        deliver(sender);
        deliveries_defer(&sender, "over 5 rows a second", now_ms);
    }
    cr_assert_not_null(strstr(stopped, "which is behind"));
    cr_assert_not_null(strstr(last.cause, "over 5 rows a second"));
    pass(30);
    cr_assert_str_empty(stopped);
}

Test(deliveries, bursts_that_are_deferred_now_and_then_are_not_listed)
{
    struct access_key key = token(1);
    struct deliveries_peer sender = sender_at(1, &key, NULL);

    for (int burst = 0; burst < 10; burst++, pass(40)) {
        deliveries_defer(&sender, "busy", now_ms);
        pass(20);
        deliveries_defer(&sender, "busy", now_ms);
        pass(1);
        cr_assert_str_empty(stopped);
    }
}

Test(deliveries, only_the_same_batch_of_the_same_sender_is_a_repetition)
{
    struct access_key key = token(1);
    struct deliveries_peer sender = sender_at(1, &key, NULL), other = sender_at(2, &key, NULL);

    cr_assert_not(deliveries_repeats(&sender, 7, now_ms));
    cr_assert_not(deliveries_repeats(&other, 7, now_ms));
    cr_assert(deliveries_repeats(&sender, 7, now_ms));
    cr_assert_not(deliveries_repeats(&sender, 8, now_ms));
}

Test(deliveries, a_write_that_outlasts_its_token_keeps_the_name_of_the_client)
{
    struct access access = {0};
    struct access_key key = token(1);
    struct deliveries_peer sender = sender_at(1, &key, "press");
    struct access_order order = {
        .op = ACCESS_SET, .name = slice_from_text("fleet"), .roles = ACCESS_WRITER};

    sender.access = &access;
    access.keeps_revoked = true;
    cr_assert_eq(access_apply(&access, &order), ERR_OK);
    order = (struct access_order){.op = ACCESS_ADD_TOKEN,
                                  .name = order.name,
                                  .token = {(const char *)key.hash, sizeof key.hash}};
    cr_assert_eq(access_apply(&access, &order), ERR_OK);
    deliver_regularly(sender);

    order = (struct access_order){.op = ACCESS_DROP, .name = order.name};
    cr_assert_eq(access_apply(&access, &order), ERR_OK);
    cr_assert(access_revoked_has(&access, key.hash));
    deliver(sender);
    pass(1);
    keep_refusing(sender, DELIVERIES_LOGIN, 15);
    cr_assert_str_eq(stopped, "device \"press\" of client fleet;");
    access_fini(&access);
}
