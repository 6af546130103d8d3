/*
 * Which refusals stop a sender, and which are only a warning.
 */
#include <criterion/criterion.h>
#include <stdio.h>

#include "node/worker/report_table.h"
#include "node/worker/senders.h"

static uint64_t now_ms = 1000000;
static char stopped[2048], warned[2048]; /* The parts of the records, each with a semicolon. */
static struct flow last;

static struct access_key token(uint8_t number)
{
    return (struct access_key){ACCESS_TOKEN, .hash = {number}};
}

static struct senders_peer sender_at(uint8_t host, const struct access_key *key, const char *device)
{
    struct senders_peer sender = {device != NULL ? PORT_FLOWS_MQTT : PORT_FLOWS_OTLP, .key = key,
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
    senders_each(now_ms, take, NULL);
}

static void deliver(struct senders_peer sender)
{
    (void)senders_deliver(&sender, now_ms);
}

static void deliver_regularly(struct senders_peer sender)
{
    for (int i = 0; i < 3; i++, pass(1))
        deliver(sender);
}

static void refuse(struct senders_peer sender, enum senders_reason reason)
{
    senders_refuse(&sender, reason, "no\n\x9b", NULL, now_ms);
}

static void keep_refusing(struct senders_peer sender, enum senders_reason reason, int seconds)
{
    for (int i = 0; i < seconds; i++, pass(1))
        refuse(sender, reason);
}

Test(senders, devices_with_a_revoked_token_stop_alone_until_each_delivers_with_another)
{
    struct access_key shared = token(1), next = token(2);

    deliver_regularly(sender_at(1, &shared, "a"));
    deliver_regularly(sender_at(1, &shared, "b"));
    refuse(sender_at(1, &shared, "a"), SENDERS_LOGIN); /* It gives up. */
    keep_refusing(sender_at(2, &shared, "b"), SENDERS_LOGIN, 15);
    pass(3600);
    cr_assert_str_eq(stopped, "device \"a\";device \"b\";");
    deliver(sender_at(3, &next, "a"));
    pass(1);
    cr_assert_str_eq(stopped, "device \"b\";");
    cr_assert_str_empty(warned);
}

Test(senders, a_device_with_random_identifiers_stops_until_a_successor_delivers)
{
    struct access_key old = token(1), next = token(2);
    char name[16];

    deliver(sender_at(1, &old, "first"));
    for (int i = 0; i < 15; i++, pass(1)) {
        (void)snprintf(name, sizeof name, "random-%d", i);
        refuse(sender_at(1, &old, name), SENDERS_LOGIN);
    }
    cr_assert_str_eq(stopped, "the sender at 100::1;");
    deliver(sender_at(1, &next, "last"));
    pass(1);
    cr_assert_str_empty(stopped);
}

Test(senders, a_flood_of_unknown_senders_is_escaped_and_neither_stops_nor_hides_anyone)
{
    struct access_key known = token(0);

    deliver_regularly(sender_at(1, &known, NULL));
    keep_refusing(sender_at(1, &known, NULL), SENDERS_LOGIN, 11);
    for (int i = 0; i < 30; i++, pass(1)) {
        for (uint8_t host = 1; host < 255; host++) {
            struct access_key wrong = token(host);

            refuse(sender_at(host, &wrong, NULL), SENDERS_LOGIN);
        }
    }
    cr_assert_str_eq(stopped, "the sender at 100::1;");
    cr_assert_str_eq(last.warning, "refusals: 1; the last: no??");
    cr_assert_not_null(report_table_lost(REPORT_UNKNOWN, now_ms));
}

Test(senders, failed_handshakes_stop_the_sender_at_that_address_that_fell_silent)
{
    struct access_key key = token(1), wrong = token(2);

    for (int i = 0; i < 60; i++, pass(1)) {
        refuse(sender_at(1, &wrong, "stray"), SENDERS_LOGIN);
        deliver(sender_at(1, &key, "healthy"));
        if (i < 5)
            deliver(sender_at(1, &key, "switched off"));
        cr_assert_str_empty(stopped);
    }
    pass(100);
    deliver_regularly(sender_at(1, &key, "broken"));
    deliver_regularly(sender_at(2, &key, "elsewhere"));
    for (int i = 0; i < 25; i++, pass(1)) {
        refuse(sender_at(1, NULL, ""), SENDERS_HANDSHAKE);
        deliver(sender_at(1, &key, "healthy"));
    }
    cr_assert_str_eq(stopped, "device \"broken\";");
    deliver(sender_at(1, &key, "broken"));
    pass(1);
    cr_assert(stopped[0] == '\0' && warned[0] == '\0');
}

Test(senders, typos_and_bad_batches_between_good_ones_stop_nobody)
{
    struct access_key key = token(1), typo = token(2);

    deliver_regularly(sender_at(1, &key, NULL));
    for (int i = 0; i < 3; i++, pass(15))
        refuse(sender_at(1, &typo, NULL), SENDERS_LOGIN);
    cr_assert_str_empty(stopped);
    cr_assert_str_eq(warned, "unknown senders at 100::1;");
    for (int i = 0; i < 3; i++) {
        deliver(sender_at(1, &key, NULL));
        keep_refusing(sender_at(1, &key, NULL), SENDERS_ROWS, 40);
        cr_assert_str_empty(stopped);
    }
    keep_refusing(sender_at(1, &key, NULL), SENDERS_ROWS, 30);
    cr_assert_str_eq(stopped, "the sender at 100::1;");
    pass(70);
    cr_assert_str_empty(stopped, "it no longer tries");
}

Test(senders, a_slow_sender_stops_after_three_refused_batches)
{
    for (int i = 0; i < 3; i++, pass(300))
        deliver(sender_at(1, NULL, NULL));
    for (int i = 0; i < 3; i++, pass(300)) {
        cr_assert_str_empty(stopped);
        refuse(sender_at(1, NULL, NULL), SENDERS_ROWS);
    }
    cr_assert_str_eq(stopped, "the sender at 100::1;");
}

Test(senders, a_probe_is_a_warning_only_if_no_delivery_follows)
{
    struct access_key key = token(1);
    struct senders_peer agent = sender_at(1, &key, NULL);

    for (int i = 0; i < 2; i++, pass(10)) {
        refuse(agent, SENDERS_PROBE);
        senders_excuse(&agent, false, now_ms);
        refuse(sender_at(1, NULL, NULL), SENDERS_LOGIN);
        senders_excuse(&agent, true, now_ms);
    }
    cr_assert_str_empty(warned);
    keep_refusing(agent, SENDERS_PROBE, 10);
    cr_assert_str_not_empty(warned);
}

Test(senders, clones_are_listed_while_they_keep_replacing_each_other)
{
    struct senders_peer clone = sender_at(1, NULL, "twin");

    for (int i = 0; i < 3; i++, pass(2)) {
        cr_assert_str_empty(warned);
        senders_take_over(&clone, now_ms);
    }
    cr_assert_str_eq(warned, "device \"twin\";");
    pass(60);
    cr_assert_str_empty(warned);
}

static void count_shared(void *count, uint64_t key, const void *record, size_t size)
{
    struct senders_history history;

    (void)record, (void)size;
    *(int *)count += senders_find(key, now_ms, &history);
}

Test(senders, a_token_is_told_to_the_other_nodes_at_first_and_then_once_an_hour)
{
    struct access_key key = token(1);
    int shared = 0;

    for (int minute = 0; minute <= 180; minute++, pass(60)) {
        deliver(sender_at(1, &key, NULL));
        (void)report_table_each(REPORT_SENDER_REQUESTED, now_ms, count_shared, &shared);
    }
    cr_assert_eq(shared, 1 + 3);
}

Test(senders, one_that_keeps_being_deferred_is_behind_although_it_delivers)
{
    struct access_key key = token(1);
    struct senders_peer sender = sender_at(1, &key, NULL);

    for (int second = 0; second <= 60; second += 10, pass(10)) {
        cr_assert_str_empty(stopped, "after %d s", second);
        deliver(sender);
        senders_defer(&sender, "over 5 rows a second", now_ms);
    }
    cr_assert_not_null(strstr(stopped, "which is behind"));
    cr_assert_not_null(strstr(last.cause, "over 5 rows a second"));
    pass(30);
    cr_assert_str_empty(stopped);
}

Test(senders, bursts_that_are_deferred_now_and_then_are_not_listed)
{
    struct access_key key = token(1);
    struct senders_peer sender = sender_at(1, &key, NULL);

    for (int burst = 0; burst < 10; burst++, pass(40)) {
        senders_defer(&sender, "busy", now_ms);
        pass(20);
        senders_defer(&sender, "busy", now_ms);
        pass(1);
        cr_assert_str_empty(stopped);
    }
}

Test(senders, only_the_same_batch_of_the_same_sender_is_a_repetition)
{
    struct access_key key = token(1);
    struct senders_peer sender = sender_at(1, &key, NULL), other = sender_at(2, &key, NULL);

    cr_assert_not(senders_repeats(&sender, 7, now_ms));
    cr_assert_not(senders_repeats(&other, 7, now_ms));
    cr_assert(senders_repeats(&sender, 7, now_ms));
    cr_assert_not(senders_repeats(&sender, 8, now_ms));
}
