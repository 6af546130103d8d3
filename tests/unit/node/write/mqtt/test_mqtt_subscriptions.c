/*
 * The requests that change a session's filters, and which messages are stored meanwhile.
 */
#include "node/write/mqtt/mqtt_subscriptions.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { REQUESTS_MAX = 64 };

static struct options_broker options;
static struct mqtt_subscriptions all = {.options = &options};
static enum mqtt_version version = MQTT_V5;
static uint64_t now_ms = 1000;
static bool has_backlog;
static struct {
    enum mqtt_type type;
    uint16_t id;
} requests[REQUESTS_MAX];
static uint32_t request_count;

static void set_topics(const char *first, const char *second)
{
    options.topic_count = second != NULL ? 2 : 1;
    (void)stpcpy(options.topics[0], first);
    (void)stpcpy(options.topics[1], second != NULL ? second : "");
    mqtt_subscriptions_replan(&all);
}

/* Returns the requests, as in "+subscribed -unsubscribed ". */
static const char *step(void)
{
    static char text[1024];
    struct mqtt_packet packet;
    struct bytes out = {0};
    char *end = text;

    *end = '\0';
    mqtt_subscriptions_step(&all, has_backlog, now_ms, &out);
    for (size_t at = 0; at < out.size; at += packet.size) {
        struct mqtt_subscribe request;
        struct slice filter;
        uint8_t qos;

        cr_assert_eq(mqtt_packet_next(out.data + at, out.size - at, &packet), ERR_OK);
        cr_assert_eq(mqtt_packet_get_subscribe(&packet, version, &request), ERR_OK);
        cr_assert(mqtt_packet_next_filter(&request, &filter, &qos) && request_count < REQUESTS_MAX);
        requests[request_count].type = packet.type;
        requests[request_count++].id = request.id;
        end += snprintf(end, 32, "%c%.*s ", packet.type == MQTT_SUBSCRIBE ? '+' : '-',
                        (int)filter.size, filter.data);
    }
    bytes_fini(&out);
    return text;
}

static const char *step_and_save(void)
{
    cr_assert_str_eq(step(), "", "a filter is stored before it is subscribed");
    cr_assert(all.has_changed && all.awaits_save);
    all.has_changed = all.awaits_save = false;
    return step();
}

/* Respond to all requests alike. Returns the last result. */
static enum err respond(uint8_t reason)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < request_count; i++) {
        struct mqtt_suback ack = {requests[i].id, {(const char *)&reason, 1}};
        struct mqtt_packet packet;
        struct bytes out = {0};

        mqtt_packet_put_suback(&out, version, requests[i].type + 1, &ack);
        cr_assert_eq(mqtt_packet_next(out.data, out.size, &packet), ERR_OK);
        err = mqtt_subscriptions_take_ack(&all, &packet);
        bytes_fini(&out);
    }
    request_count = 0;
    return err;
}

static bool wants(const char *topic)
{
    return mqtt_subscriptions_wants(
        &all, &(struct mqtt_publish){.topic = slice_from_text(topic), .payload = {"1", 1}});
}

/* Returns how many of two equal messages on each of these topics, one letter each, are wanted. */
static uint32_t wanted_of_pairs(const char *topics)
{
    uint32_t count = 0;

    for (; *topics != '\0'; topics++) {
        for (int i = 0; i < 2; i++)
            count += wants((char[]){*topics, '\0'});
    }
    return count;
}

static void resume(const char *held, const char *topic)
{
    cr_assert(mqtt_filters_add(&all.held.filters, held));
    set_topics(topic, NULL);
    mqtt_subscriptions_begin(&all, version, true, now_ms);
}

Test(mqtt_subscriptions, a_filter_is_replaced_after_its_backlog_and_copies_are_dropped)
{
    resume("#", "a/#");
    has_backlog = true;
    cr_assert_str_eq(step(), "");
    cr_assert(mqtt_subscriptions_are_deferred(&all) && wants("a") && wants("a") && !wants("b"));
    has_backlog = false;
    cr_assert_str_eq(step_and_save(), "+a/# ");
    cr_assert(wants("a") && wants("a"), "the new filter does not deliver yet");
    cr_assert_str_eq(step(), "");
    cr_assert_eq(respond(1), ERR_OK);
    cr_assert_str_eq(step(), "-# -a -+ -+/# ", "the repeated topic is swept too");
    cr_assert(wants("a") && wants("a/1") && !wants("a") && !wants("a/1") && wants("a"));
    cr_assert_eq(respond(0), ERR_OK);
    cr_assert_str_eq(step(), "");
    cr_assert(!wants("a"), "a copy may be late");
    cr_assert(wants("a") && wants("a") && mqtt_subscriptions_are_complete(&all));
    cr_assert(all.has_changed && all.held.filters.count == 1);
}

Test(mqtt_subscriptions, a_copy_is_not_awaited_for_long)
{
    version = MQTT_V311;
    resume("a", "#");
    cr_assert_str_eq(step(), "", "NATS may have something to resend");
    now_ms += MQTT_SUBSCRIPTIONS_RESEND_MS;
    cr_assert_str_eq(step_and_save(), "+# ");
    cr_assert(wants("a") && !wants("a") && wants("a") && wants("b") && wants("b"));
    cr_assert(respond(1) == ERR_OK && strcmp(step(), "-a -a/# -+ -+/# ") == 0);
    cr_assert_eq(respond(0), ERR_OK);
    cr_assert_str_eq(step(), "");
    now_ms += MQTT_SUBSCRIPTIONS_COPIES_MS;
    cr_assert(strcmp(step(), "") == 0 && wants("a"));
}

Test(mqtt_subscriptions, a_payload_that_keeps_coming_is_no_copy_if_the_bounds_are_inexact)
{
    version = MQTT_V311;
    resume("#", "a/#");
    cr_assert(strcmp(step(), "") == 0 && wants("a/pulse") && wants("a/pulse"));
    now_ms += MQTT_SUBSCRIPTIONS_RESEND_MS;
    cr_assert_str_eq(step_and_save(), "+a/# ");
    cr_assert(wants("a/pulse") && wants("a/pulse") && wants("a/other") && !wants("a/other"));
}

Test(mqtt_subscriptions, a_new_session_and_an_unrelated_topic_need_not_wait)
{
    has_backlog = true;
    resume("a", "b");
    cr_assert_str_eq(step_and_save(), "+b ");
    all.held.is_incomplete = all.held.needs_sweep = true;
    mqtt_subscriptions_begin(&all, version, false, now_ms);
    cr_assert_str_eq(step(), "+b ");
    cr_assert(all.held.filters.count == 1 && !all.held.is_incomplete && all.has_changed);
}

Test(mqtt_subscriptions, the_old_filter_stays_while_the_new_one_is_refused)
{
    resume("a", "#");
    cr_assert_str_eq(step_and_save(), "+# ");
    cr_assert_eq(respond(MQTT_NOT_AUTHORIZED), ERR_DENIED);
    cr_assert_str_eq(step(), "");
    cr_assert(!mqtt_subscriptions_are_complete(&all) && !mqtt_subscriptions_are_deferred(&all));
    now_ms += MQTT_SUBSCRIPTIONS_RETRY_MS;
    cr_assert(strcmp(step(), "+# ") == 0 && respond(1) == ERR_OK);
    cr_assert(strcmp(step(), "-a ") == 0 && respond(MQTT_NOT_AUTHORIZED) == ERR_DENIED);
    cr_assert(strcmp(step(), "") == 0 && strstr(all.caveat, "allow the site to unsubscribe"));
    cr_assert(mqtt_filters_has(&all.held.filters, "a"));
}

Test(mqtt_subscriptions, overlapping_topics_are_subscribed_if_their_cover_is_refused)
{
    set_topics("a/+", "+/b");
    mqtt_subscriptions_begin(&all, version, false, now_ms);
    cr_assert_str_eq(step_and_save(), "++/+ ");
    cr_assert(respond(MQTT_NOT_AUTHORIZED) == ERR_DENIED);
    cr_assert_str_eq(step_and_save(), "+a/+ ++/b ");
    cr_assert(respond(1) == ERR_OK && mqtt_subscriptions_are_complete(&all));
    cr_assert(strstr(all.caveat, "some topics overlap"));
}

Test(mqtt_subscriptions, a_sweep_removes_what_covers_the_plan_or_a_suspect_topic)
{
    all.held.is_incomplete = true;
    resume("a/#", "a/#");
    cr_assert(strcmp(step(), "+a/# ") == 0 && respond(1) == ERR_OK);
    cr_assert_str_eq(step(), "-# -+/# ");
    cr_assert(!mqtt_subscriptions_are_complete(&all) && respond(0x11) == ERR_OK);
    cr_assert(strcmp(step(), "") == 0 && mqtt_subscriptions_are_complete(&all));
    cr_assert(wants("a") && !wants("$JS") && strcmp(step(), "") == 0);
    cr_assert(wants("a") && strcmp(step(), "-# -a -+ -+/# ") == 0 && respond(0) == ERR_OK);
    cr_assert(wants("a") && strcmp(step(), "") == 0, "a topic is swept once");
    cr_assert(!wants("b") && strcmp(step(), "-# -b -b/# -+ -+/# ") == 0);
}

Test(mqtt_subscriptions, a_repetition_sweeps_a_resumed_session_whose_record_seems_complete)
{
    resume("a", "a");
    cr_assert(strcmp(step(), "+a ") == 0 && respond(1) == ERR_OK);
    cr_assert(wants("a") && strcmp(step(), "") == 0 && wants("a"));
    cr_assert_str_eq(step(), "-# -a/# -+ -+/# ");
    cr_assert(!all.may_have_doubled, "no known filter explains the repetition");
}

Test(mqtt_subscriptions, known_filters_that_overlap_double_only_the_first_messages)
{
    version = MQTT_V311;
    has_backlog = true;
    cr_assert(mqtt_filters_add(&all.held.filters, "+"));
    all.held.is_incomplete = true;
    resume("#", "+");
    cr_assert(strcmp(step(), "") == 0 && wanted_of_pairs("abcdefgh") == 8 + MQTT_PAIRS_NEEDED);
    cr_assert(all.may_have_doubled);
    cr_assert(wants("x") && wanted_of_pairs("abcdefgh") == 16, "one has come alone");
    has_backlog = false;
    cr_assert(strcmp(step(), "") == 0 && wanted_of_pairs("abcdefgh") == 8 + MQTT_PAIRS_NEEDED);
}

Test(mqtt_subscriptions, earlier_topics_are_wanted_until_their_backlog_has_arrived)
{
    set_topics("a/+", "+/b");
    mqtt_subscriptions_begin(&all, version, false, now_ms);
    cr_assert(strcmp(step_and_save(), "++/+ ") == 0 && respond(1) == ERR_OK);
    set_topics("c", NULL);
    has_backlog = true;
    mqtt_subscriptions_begin(&all, version, true, now_ms);
    cr_assert(strcmp(step_and_save(), "+c ") == 0 && respond(1) == ERR_OK);
    cr_assert(wants("a/1") && wants("c") && !wants("x/y"), "only the merged filter has x/y");
    has_backlog = false;
    cr_assert(strcmp(step(), "-+/+ ") == 0 && !wants("a/1"));
    cr_assert(all.has_changed && all.held.topics.count == 1);
}

Test(mqtt_subscriptions, a_full_record_forgets_its_oldest_filter)
{
    char filter[16];

    for (int i = 0; i < MQTT_FILTERS_MAX; i++) {
        (void)snprintf(filter, sizeof filter, "%d", i);
        resume(filter, "a");
    }
    has_backlog = true;
    cr_assert_str_eq(step_and_save(), "+a ");
    cr_assert(all.held.is_incomplete && !mqtt_filters_has(&all.held.filters, "0"));
}

Test(mqtt_subscriptions, a_response_without_a_request_is_invalid)
{
    resume("a", "a");
    cr_assert(strcmp(step(), "+a ") == 0 && respond(0) == ERR_DENIED &&
              strstr(all.caveat, "QoS 0"));
    request_count = 1;
    cr_assert_eq(respond(1), ERR_INVALID);
    request_count = 1;
    requests[0].type = MQTT_UNSUBSCRIBE;
    cr_assert_eq(respond(0), ERR_INVALID);
}
