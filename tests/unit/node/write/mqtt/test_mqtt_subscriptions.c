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
    mqtt_subscriptions_step(&all, now_ms, &out);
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

static enum err respond_to_first(uint8_t reason)
{
    struct mqtt_suback ack = {requests[0].id, {(const char *)&reason, 1}};
    struct mqtt_packet packet;
    struct bytes out = {0};
    enum err err;

    cr_assert_gt(request_count, 0);
    mqtt_packet_put_suback(&out, version, requests[0].type + 1, &ack);
    cr_assert_eq(mqtt_packet_next(out.data, out.size, &packet), ERR_OK);
    err = mqtt_subscriptions_take_ack(&all, &packet);
    bytes_fini(&out);
    memmove(requests, requests + 1, --request_count * sizeof *requests);
    return err;
}

/* Grant all requests, and return the next ones. */
static const char *grant(void)
{
    while (request_count > 0)
        cr_assert_eq(respond_to_first(requests[0].type == MQTT_SUBSCRIBE), ERR_OK);
    return step();
}

static const char *warning(void)
{
    static char text[FLOW_TEXT_MAX + 1];

    mqtt_subscriptions_warning(&all, text);
    return text;
}

static bool wants(const char *topic)
{
    return mqtt_subscriptions_wants(
        &all, &(struct mqtt_publish){.topic = slice_from_text(topic), .payload = {"1", 1}});
}

static void resume(const char *held, const char *topic)
{
    cr_assert(mqtt_filters_add(&all.held.filters, held) &&
              mqtt_filters_add(&all.held.topics, held));
    set_topics(topic, NULL);
    mqtt_subscriptions_begin(&all, version, true, now_ms);
}

Test(mqtt_subscriptions, a_filter_is_tried_and_then_replaces_the_old_one_in_one_write)
{
    resume("#", "a/#");
    cr_assert_str_eq(step_and_save(), "+a/# -a/# ");
    cr_assert_str_eq(grant(), "+a/# -# ");
    cr_assert(!mqtt_subscriptions_are_complete(&all) && !all.has_removed);
    cr_assert_str_eq(grant(), "");
    cr_assert(mqtt_subscriptions_are_complete(&all) && all.has_changed && all.has_removed);
    cr_assert_eq(all.held.filters.count, 1);
}

Test(mqtt_subscriptions, an_equal_message_during_a_change_is_wanted_and_noticed)
{
    resume("#", "a/#");
    cr_assert_str_eq(step_and_save(), "+a/# -a/# ");
    cr_assert_eq(respond_to_first(1), ERR_OK);
    cr_assert(wants("b") && wants("b") && !all.may_have_doubled, "only one filter matches it");
    cr_assert(wants("a/1") && wants("a/1") && all.may_have_doubled);
}

Test(mqtt_subscriptions, an_old_filter_of_nats_drains_before_it_is_removed)
{
    version = MQTT_V311;
    resume("a", "#");
    cr_assert_str_eq(step_and_save(), "", "NATS may have something to resend");
    cr_assert(mqtt_subscriptions_are_deferred(&all));
    now_ms += MQTT_SUBSCRIPTIONS_RESEND_MS;
    cr_assert_eq(mqtt_subscriptions_take_pong(&all, 0), ERR_OK);
    cr_assert_str_eq(step(), "+# ");
    cr_assert(wants("a") && wants("a") && all.may_have_doubled);
    now_ms += MQTT_SUBSCRIPTIONS_DRAIN_MS;
    cr_assert_str_eq(grant(), "", "NATS may not have delivered everything for the old filter");
    now_ms += MQTT_SUBSCRIPTIONS_DRAIN_MS;
    cr_assert_str_eq(step(), "-a ");
    cr_assert_str_eq(grant(), "");
    cr_assert(strcmp(step(), "") == 0 && wants("a"));
}

Test(mqtt_subscriptions, no_filter_of_nats_is_removed_while_the_site_is_behind)
{
    version = MQTT_V311;
    set_topics("a", NULL);
    mqtt_subscriptions_begin(&all, version, false, now_ms);
    cr_assert(strcmp(step_and_save(), "+a ") == 0 && strcmp(grant(), "") == 0);
    cr_assert_eq(mqtt_subscriptions_take_pong(&all, 0), ERR_OK);
    set_topics("#", NULL);
    cr_assert(strcmp(step_and_save(), "") == 0 && strcmp(step(), "") == 0, "that ping is too old");
    cr_assert_eq(mqtt_subscriptions_take_pong(&all, MQTT_SUBSCRIPTIONS_IN_FLIGHT_MAX), ERR_OK);
    cr_assert(strcmp(step(), "") == 0 && strstr(warning(), "waits until the site has caught up"));
    cr_assert(mqtt_subscriptions_take_pong(&all, 0) == ERR_OK && strcmp(step(), "") == 0);
    now_ms += MQTT_SUBSCRIPTIONS_RESEND_MS;
    cr_assert_str_eq(step(), "");
    cr_assert_eq(mqtt_subscriptions_take_pong(&all, MQTT_SUBSCRIPTIONS_IN_FLIGHT_MAX - 1), ERR_OK);
    cr_assert(strcmp(step(), "+# ") == 0 && strcmp(warning(), "") == 0);
}

Test(mqtt_subscriptions, a_filter_that_may_exist_is_never_unsubscribed_for_a_trial)
{
    cr_assert(mqtt_filters_add(&all.held.filters, "a/#"));
    resume("#", "a/#");
    cr_assert_str_eq(step(), "+a/# ");
    cr_assert(wants("a") && wants("a") && all.may_have_doubled);
    cr_assert_str_eq(grant(), "-# ");
}

Test(mqtt_subscriptions, earlier_topics_are_wanted_and_unsubscribed_until_the_session_ends)
{
    resume("a", "b");
    cr_assert_str_eq(step(), "-a ");
    all.awaits_save = false;
    cr_assert(strcmp(grant(), "+b ") == 0 && strcmp(grant(), "") == 0);
    now_ms += 1000 * MQTT_SUBSCRIPTIONS_RESEND_MS;
    mqtt_subscriptions_begin(&all, version, true, now_ms);
    cr_assert(strcmp(step(), "-a +b ") == 0 && strcmp(grant(), "") == 0);
    cr_assert(mqtt_subscriptions_are_complete(&all) && wants("a"));
    all.held.may_have_others = true;
    mqtt_subscriptions_begin(&all, version, false, now_ms);
    cr_assert(strcmp(step(), "+b ") == 0 && strcmp(grant(), "") == 0);
    cr_assert(!wants("a") && !all.held.may_have_others);
}

Test(mqtt_subscriptions, the_old_filter_stays_while_the_new_one_is_refused)
{
    resume("a", "#");
    cr_assert_str_eq(step_and_save(), "+# -# ");
    cr_assert_eq(respond_to_first(MQTT_NOT_AUTHORIZED), ERR_DENIED);
    cr_assert_str_eq(grant(), "");
    cr_assert(!mqtt_subscriptions_are_complete(&all) && !mqtt_subscriptions_are_deferred(&all));
    now_ms += MQTT_SUBSCRIPTIONS_RETRY_MS;
    cr_assert(strcmp(step(), "+# -# ") == 0 && strcmp(grant(), "+# -a ") == 0);
    cr_assert(respond_to_first(1) == ERR_OK && respond_to_first(MQTT_NOT_AUTHORIZED) == ERR_DENIED);
    cr_assert(strcmp(step(), "") == 0 && strstr(warning(), "allow the site to unsubscribe"));
    cr_assert(mqtt_filters_has(&all.held.filters, "a"));
}

Test(mqtt_subscriptions, overlapping_topics_are_sent_as_written_and_replace_a_merged_filter)
{
    cr_assert(mqtt_filters_add(&all.held.filters, "+/+")); /* As release 0.13.0 has left it. */
    set_topics("a/+", "+/b");
    mqtt_subscriptions_begin(&all, version, true, now_ms);
    cr_assert(!wants("x/y"), "nobody has asked for it");
    cr_assert_str_eq(step_and_save(), "+a/+ -a/+ ++/b -+/b ");
    cr_assert(strcmp(grant(), "+a/+ ++/b -+/+ ") == 0 && strcmp(grant(), "") == 0);
    cr_assert(mqtt_subscriptions_are_complete(&all) && all.held.filters.count == 2);
    cr_assert(strstr(warning(), "stored twice; replace both with \"+/+\""), "%s", warning());
    set_topics("a/+", NULL);
    cr_assert(strcmp(step(), "-+/b ") == 0 && strcmp(warning(), "") == 0);
}

Test(mqtt_subscriptions, a_covered_topic_is_subscribed_only_if_its_cover_is_refused)
{
    set_topics("a/b", "a/#");
    mqtt_subscriptions_begin(&all, version, false, now_ms);
    cr_assert_str_eq(step_and_save(), "+a/# ");
    cr_assert(strstr(warning(), "overlap; replace both with \"a/#\""), "%s", warning());
    cr_assert_eq(respond_to_first(MQTT_NOT_AUTHORIZED), ERR_DENIED);
    cr_assert(strcmp(step_and_save(), "+a/b ") == 0 && strcmp(grant(), "") == 0);
    now_ms += MQTT_SUBSCRIPTIONS_RETRY_MS;
    cr_assert(strcmp(step(), "+a/# -a/# ") == 0 && strcmp(grant(), "+a/# -a/b ") == 0);
}

Test(mqtt_subscriptions, a_repetition_causes_no_request_and_is_stored)
{
    resume("a", "a");
    cr_assert(strcmp(step(), "+a ") == 0 && strcmp(grant(), "") == 0);
    for (int i = 0; i < 100; i++)
        cr_assert(wants("a") && strcmp(step(), "") == 0);
    cr_assert(!all.may_have_doubled && strcmp(warning(), "") == 0);
}

Test(mqtt_subscriptions, a_filter_that_the_site_does_not_know_is_a_warning)
{
    all.held.may_have_others = true;
    resume("a/#", "a/#");
    cr_assert(strcmp(step(), "+a/# ") == 0 && strcmp(grant(), "") == 0 && !wants("$JS"));
    for (int i = 0; i < MQTT_SUBSCRIPTIONS_PAIRS; i++) {
        char topic[] = {'a', '/', (char)('a' + i), '\0'};

        cr_assert(wants("a/pulse") && strcmp(warning(), "") == 0);
        cr_assert(wants(topic) && wants(topic));
    }
    cr_assert(strstr(warning(), "messages arrive twice"));
    cr_assert(!wants("b") && strstr(warning(), "delivers \"b\"") && strcmp(step(), "") == 0);
}

Test(mqtt_subscriptions, a_request_is_lost_once_later_pings_keep_getting_responses)
{
    resume("a", "a");
    cr_assert_str_eq(step(), "+a ");
    now_ms += 10 * MQTT_SUBSCRIPTIONS_RESPONSE_MS; /* The site has not been reading. */
    cr_assert(strcmp(step(), "") == 0 && mqtt_subscriptions_take_pong(&all, 0) == ERR_OK);
    now_ms += MQTT_SUBSCRIPTIONS_RESPONSE_MS;
    cr_assert(strcmp(step(), "") == 0 && mqtt_subscriptions_take_pong(&all, 0) == ERR_TIMEOUT);
    cr_assert(strcmp(grant(), "") == 0 && mqtt_subscriptions_take_pong(&all, 0) == ERR_OK);
}

Test(mqtt_subscriptions, a_full_record_forgets_its_oldest_filter)
{
    char filter[16];

    for (int i = 0; i < MQTT_FILTERS_MAX; i++) {
        (void)snprintf(filter, sizeof filter, "%d", i);
        cr_assert(mqtt_filters_add(&all.held.filters, filter));
        cr_assert(mqtt_filters_add(&all.held.topics, filter));
    }
    resume("0", "a");
    cr_assert(all.held.may_have_others && !mqtt_filters_has(&all.held.filters, "0"));
    cr_assert(wants("a") && wants("1") && !wants("0"));
}

Test(mqtt_subscriptions, a_response_without_a_request_is_invalid)
{
    resume("a", "a");
    cr_assert(strcmp(step(), "+a ") == 0 && respond_to_first(0) == ERR_DENIED);
    cr_assert(strstr(warning(), "QoS 0"));
    request_count = 1;
    cr_assert_eq(respond_to_first(1), ERR_INVALID);
    request_count = 1;
    requests[0].type = MQTT_UNSUBSCRIBE;
    cr_assert_eq(respond_to_first(0), ERR_INVALID);
}
