#include "node/write/mqtt/mqtt_subscriptions.h"

#include "node/write/mqtt/mqtt_stats.h"
#include "storage/base/check.h"

/* The identifier of a request is one of these, plus the position of its filter. */
enum {
    ID_SUBSCRIBE = 1,
    ID_UNSUBSCRIBE = ID_SUBSCRIBE + MQTT_FILTERS_MAX,
    ID_REVIVED = ID_UNSUBSCRIBE + MQTT_FILTERS_MAX, /* The position is that in `held.topics`. */
};

static bool may_exist(const struct mqtt_subscription *one)
{
    return one->state == MQTT_SUBSCRIPTION_UNKNOWN || one->state == MQTT_SUBSCRIPTION_GRANTED;
}

static bool is_obsolete(const struct mqtt_subscription *one)
{
    return !one->is_needed && may_exist(one);
}

static bool is_missing(const struct mqtt_subscription *one)
{
    return one->is_needed && one->state != MQTT_SUBSCRIPTION_GRANTED;
}

/* Whether a filter overlaps one of `held` for which `is` holds. */
static bool overlaps(const struct mqtt_subscriptions *all, uint32_t at,
                     bool (*is)(const struct mqtt_subscription *one))
{
    const struct mqtt_filters *filters = &all->held.filters;

    for (uint32_t i = 0; i < filters->count; i++) {
        if (is(&all->link.of[i]) && mqtt_filters_overlap(filters->texts[i], filters->texts[at]))
            return true;
    }
    return false;
}

/* ---- Planning ------------------------------------------------------------------------------ */

static bool is_configured(const struct options_broker *options, const char *topic)
{
    for (uint32_t i = 0; i < options->topic_count; i++) {
        if (strcmp(options->topics[i], topic) == 0)
            return true;
    }
    return false;
}

static bool is_refused(const struct mqtt_subscriptions *all, const char *filter)
{
    uint32_t at = mqtt_filters_find(&all->held.filters, filter);

    return at < all->held.filters.count && all->link.of[at].is_refused;
}

static bool is_needed(const struct mqtt_subscriptions *all, const char *filter)
{
    for (uint32_t i = 0; i < all->options->topic_count; i++) {
        const char *other = all->options->topics[i];

        if (strcmp(other, filter) != 0 && mqtt_filters_covers(other, filter) &&
            !is_refused(all, other))
            return false;
    }
    return is_configured(all->options, filter);
}

static void forget_filter(struct mqtt_subscriptions *all, uint32_t at)
{
    struct mqtt_subscription *one = &all->link.of[at];

    DCHECK(all->link.requests == 0); /* A request names its filter by its position. */
    mqtt_filters_remove(&all->held.filters, at);
    memmove(one, one + 1, (all->held.filters.count - at) * sizeof *one);
    all->has_changed = true;
}

/* A full set has more filters than can be configured. */
static uint32_t find_earliest(const struct options_broker *options, const struct mqtt_filters *set)
{
    uint32_t at = 0;

    while (is_configured(options, set->texts[at]))
        at++;
    CHECK(at < set->count);
    return at;
}

static void hold(struct mqtt_subscriptions *all, const char *topic)
{
    struct mqtt_held *held = &all->held;

    if (!mqtt_filters_has(&held->topics, topic)) {
        if (held->topics.count == MQTT_FILTERS_MAX)
            mqtt_filters_remove(&held->topics, find_earliest(all->options, &held->topics));
        all->has_changed |= mqtt_filters_add(&held->topics, topic);
    }
    if (mqtt_filters_has(&held->filters, topic) || !is_needed(all, topic))
        return;
    if (held->filters.count == MQTT_FILTERS_MAX) {
        forget_filter(all, find_earliest(all->options, &held->filters));
        held->may_have_others = true;
    }
    all->link.of[held->filters.count] =
        (struct mqtt_subscription){.state = MQTT_SUBSCRIPTION_ABSENT, .is_needed = true};
    (void)mqtt_filters_add(&held->filters, topic);
    all->has_changed = all->awaits_save = true;
}

static void find_overlap(const struct options_broker *options, char ret_text[FLOW_TEXT_MAX + 1])
{
    char cover[MQTT_FILTERS_COVER_MAX];

    ret_text[0] = '\0';
    for (uint32_t later = 1; later < options->topic_count; later++) {
        for (uint32_t earlier = 0; earlier < later; earlier++) {
            const char *a = options->topics[earlier], *b = options->topics[later];

            if (strcmp(a, b) == 0 || !mqtt_filters_cover(a, b, cover))
                continue;
            flow_set_text(ret_text,
                          "the topics \"%.100s\" and \"%.100s\" overlap%s; replace both with "
                          "\"%.160s\"",
                          a, b,
                          is_configured(options, cover) ? "" : ", so messages can be stored twice",
                          cover);
            if (!is_configured(options, cover))
                return;
        }
    }
}

static void make_plan(struct mqtt_subscriptions *all)
{
    CHECK(all->link.requests == 0);
    for (uint32_t i = all->held.filters.count; i-- > 0;) {
        struct mqtt_subscription *one = &all->link.of[i];

        one->is_needed = is_needed(all, all->held.filters.texts[i]);
        if (!one->is_needed && !may_exist(one))
            forget_filter(all, i);
    }
    for (uint32_t i = 0; i < all->options->topic_count; i++)
        hold(all, all->options->topics[i]);
    find_overlap(all->options, all->link.overlap);
    all->link.needs_plan = false;
}

/* The needed filters stay in `held`, so that subscribing need not wait for a commit. */
static void forget_session(struct mqtt_subscriptions *all)
{
    struct mqtt_held *held = &all->held;

    for (uint32_t i = 0; i < held->filters.count; i++)
        all->link.of[i].state = MQTT_SUBSCRIPTION_ABSENT;
    for (uint32_t i = held->topics.count; i-- > 0;) {
        if (!is_configured(all->options, held->topics.texts[i])) {
            mqtt_filters_remove(&held->topics, i);
            all->has_changed = true;
        }
    }
    all->has_changed |= held->may_have_others;
    held->may_have_others = false;
}

void mqtt_subscriptions_begin(struct mqtt_subscriptions *all, enum mqtt_version version,
                              bool session_present, uint64_t now_ms)
{
    memset(&all->link, 0, sizeof all->link);
    all->link.version = version;
    all->link.now_ms = now_ms;
    all->link.may_have_revived = session_present;
    all->may_have_doubled = all->has_removed = false;
    if (!session_present)
        forget_session(all);
    else if (version != MQTT_V5)
        all->link.resent_ms = now_ms + MQTT_SUBSCRIPTIONS_RESEND_MS;
    make_plan(all);
}

static void forget_refusals(struct mqtt_subscriptions *all)
{
    for (uint32_t i = 0; i < all->held.filters.count; i++)
        all->link.of[i].is_refused = false;
    all->link.retry_ms = 0;
    all->link.needs_plan = true;
}

void mqtt_subscriptions_replan(struct mqtt_subscriptions *all)
{
    forget_refusals(all);
    all->link.is_stuck = false;
    if (all->link.pace == MQTT_PACE_KEPT)
        all->link.pace = MQTT_PACE_UNKNOWN;
    all->link.stray[0] = '\0';
    all->link.pairs = 0;
}

/* ---- Requests ------------------------------------------------------------------------------ */

static bool may_remove(const struct mqtt_subscriptions_link *link)
{
    return link->version == MQTT_V5 ||
           (link->now_ms >= link->resent_ms && link->pace == MQTT_PACE_KEPT);
}

static void put_request(const struct mqtt_subscriptions *all, uint32_t id, const char *filter,
                        struct bytes *out)
{
    struct slice text = slice_from_text(filter);
    bool subscribes = id < ID_UNSUBSCRIBE;

    mqtt_packet_put_subscribe(out, all->link.version,
                              subscribes ? MQTT_SUBSCRIBE : MQTT_UNSUBSCRIBE, (uint16_t)id, &text,
                              1, subscribes ? 1 | MQTT_RETAINED_IF_NEW : 0);
}

static void unsubscribe(struct mqtt_subscriptions *all, uint32_t at, struct bytes *out)
{
    put_request(all, ID_UNSUBSCRIBE + at, all->held.filters.texts[at], out);
    all->link.of[at].awaits_unsuback = true;
    all->link.requests++;
}

static void subscribe(struct mqtt_subscriptions *all, uint32_t at, struct bytes *out)
{
    struct mqtt_subscription *one = &all->link.of[at];
    bool replaces = overlaps(all, at, is_obsolete), drains = all->link.version != MQTT_V5;

    DCHECK(!all->awaits_save); /* The next leader must know every filter of the session. */
    if (replaces && !may_remove(&all->link))
        return;
    /* A filter that may exist is not tried, since that would end its subscription. */
    one->is_tried = replaces && !drains && one->state == MQTT_SUBSCRIPTION_ABSENT;
    one->is_swapped = replaces && !one->is_tried && !may_exist(one);
    if (replaces && drains)
        all->link.drained_ms = UINT64_MAX;
    put_request(all, ID_SUBSCRIBE + at, all->held.filters.texts[at], out);
    one->awaits_suback = true;
    all->link.requests++;
    if (one->is_tried)
        unsubscribe(all, at, out);
}

static bool is_doubtful(const struct mqtt_subscription *one)
{
    return is_missing(one) && !one->is_swapped;
}

/* Their responses are not awaited, because nothing depends on them. */
static void unsubscribe_revived(struct mqtt_subscriptions *all, struct bytes *out)
{
    const struct mqtt_filters *topics = &all->held.topics;

    for (uint32_t i = 0; i < topics->count; i++) {
        if (!mqtt_filters_has(&all->held.filters, topics->texts[i]))
            put_request(all, ID_REVIVED + i, topics->texts[i], out);
    }
    all->link.may_have_revived = false;
}

static void unsubscribe_obsolete(struct mqtt_subscriptions *all, struct bytes *out)
{
    struct mqtt_subscriptions_link *link = &all->link;

    for (uint32_t i = 0; i < all->held.filters.count && may_remove(link); i++) {
        if (is_obsolete(&link->of[i]) && !link->is_stuck && !overlaps(all, i, is_doubtful))
            unsubscribe(all, i, out);
    }
}

/* The time for the old filters to drain begins with the last SUBACK. */
static void finish_draining(struct mqtt_subscriptions *all, struct bytes *out)
{
    struct mqtt_subscriptions_link *link = &all->link;

    if (link->drained_ms == UINT64_MAX)
        link->drained_ms = link->now_ms + MQTT_SUBSCRIPTIONS_DRAIN_MS;
    if (link->now_ms < link->drained_ms || !may_remove(link))
        return;
    link->drained_ms = 0;
    unsubscribe_obsolete(all, out);
}

void mqtt_subscriptions_step(struct mqtt_subscriptions *all, uint64_t now_ms, struct bytes *out)
{
    struct mqtt_subscriptions_link *link = &all->link;

    link->now_ms = now_ms;
    if (link->requests > 0)
        return;
    link->overtaken_ms = 0;
    if (link->drained_ms != 0) {
        finish_draining(all, out);
        return;
    }
    if (link->retry_ms != 0 && now_ms >= link->retry_ms)
        forget_refusals(all);
    if (link->needs_plan)
        make_plan(all);
    if (link->may_have_revived && may_remove(link))
        unsubscribe_revived(all, out);
    for (uint32_t i = 0; i < all->held.filters.count; i++) {
        link->of[i].is_tried = link->of[i].is_swapped = false;
        if (is_missing(&link->of[i]) && !link->of[i].is_refused && !all->awaits_save)
            subscribe(all, i, out);
    }
    if (link->drained_ms == 0)
        unsubscribe_obsolete(all, out);
}

/* ---- Responses ----------------------------------------------------------------------------- */

static enum err take_suback(struct mqtt_subscriptions *all, const struct mqtt_suback *suback)
{
    uint32_t at = (uint32_t)suback->id - ID_SUBSCRIBE;
    struct mqtt_subscription *one = at < all->held.filters.count ? &all->link.of[at] : NULL;
    uint8_t reason;

    if (one == NULL || !one->awaits_suback || suback->reasons.size != 1)
        return err_set(ERR_INVALID, "the broker sent a SUBACK that matches no SUBSCRIBE");
    one->awaits_suback = false;
    all->link.requests--;
    reason = (uint8_t)suback->reasons.data[0];
    if (reason >= MQTT_FAILED) {
        one->is_refused = all->link.needs_plan = true;
        one->is_tried = one->is_swapped = false;
        all->link.retry_ms = all->link.now_ms + MQTT_SUBSCRIPTIONS_RETRY_MS;
        return err_set(ERR_DENIED,
                       "the broker refused the topic \"%s\": %s; check its access rules",
                       all->held.filters.texts[at], mqtt_packet_reason_name(reason));
    }
    one->state = one->is_tried ? MQTT_SUBSCRIPTION_PERMITTED : MQTT_SUBSCRIPTION_GRANTED;
    if (reason > 0)
        return ERR_OK;
    all->link.has_qos_0 = true;
    return err_set(ERR_DENIED, "the broker granted only QoS 0 for \"%s\": messages can be lost",
                   all->held.filters.texts[at]);
}

static enum err take_unsuback(struct mqtt_subscriptions *all, const struct mqtt_suback *unsuback)
{
    uint8_t reason = unsuback->reasons.size > 0 ? (uint8_t)unsuback->reasons.data[0] : MQTT_SUCCESS;
    uint32_t at = (uint32_t)unsuback->id - ID_UNSUBSCRIBE;
    struct mqtt_subscription *one = at < all->held.filters.count ? &all->link.of[at] : NULL;

    if (unsuback->id >= ID_REVIVED)
        return ERR_OK;
    if (one == NULL || !one->awaits_unsuback)
        return err_set(ERR_INVALID, "the broker sent an UNSUBACK that matches no UNSUBSCRIBE");
    one->awaits_unsuback = false;
    all->link.requests--;
    if (one->is_needed) /* It was only tried. */
        return ERR_OK;
    if (reason < MQTT_FAILED) {
        one->state = MQTT_SUBSCRIPTION_ABSENT;
        all->link.needs_plan = all->link.has_shrunk = true;
        all->has_removed |= reason == MQTT_SUCCESS;
        return ERR_OK;
    }
    all->link.is_stuck = true;
    return err_set(ERR_DENIED, "the broker refused to end the subscription to \"%s\": %s",
                   all->held.filters.texts[at], mqtt_packet_reason_name(reason));
}

enum err mqtt_subscriptions_take_ack(struct mqtt_subscriptions *all,
                                     const struct mqtt_packet *packet)
{
    struct mqtt_suback ack;
    enum err err = mqtt_packet_get_suback(packet, all->link.version, &ack);

    if (err != ERR_OK)
        return err;
    return packet->type == MQTT_SUBACK ? take_suback(all, &ack) : take_unsuback(all, &ack);
}

/* A response may wait behind any number of messages, so only later responses prove it lost. */
enum err mqtt_subscriptions_take_pong(struct mqtt_subscriptions *all, uint64_t in_flight)
{
    struct mqtt_subscriptions_link *link = &all->link;

    if (in_flight >= MQTT_SUBSCRIPTIONS_IN_FLIGHT_MAX && link->version != MQTT_V5) {
        link->pace = MQTT_PACE_BEHIND;
        link->resent_ms = link->now_ms + MQTT_SUBSCRIPTIONS_RESEND_MS;
    } else if (link->pace != MQTT_PACE_BEHIND || link->now_ms >= link->resent_ms) {
        link->pace = MQTT_PACE_KEPT;
    }
    if (link->requests == 0)
        return ERR_OK;
    if (link->overtaken_ms == 0)
        link->overtaken_ms = link->now_ms;
    if (link->now_ms < link->overtaken_ms + MQTT_SUBSCRIPTIONS_RESPONSE_MS)
        return ERR_OK;
    return err_set(ERR_TIMEOUT, "the broker did not respond to a change of the subscriptions, so "
                                "the site connects again; check the broker's log");
}

/* ---- State --------------------------------------------------------------------------------- */

bool mqtt_subscriptions_are_complete(const struct mqtt_subscriptions *all)
{
    for (uint32_t i = 0; i < all->held.filters.count; i++) {
        if (is_missing(&all->link.of[i]))
            return false;
    }
    return !all->link.needs_plan;
}

bool mqtt_subscriptions_are_deferred(const struct mqtt_subscriptions *all)
{
    return !mqtt_subscriptions_are_complete(all) && all->link.now_ms < all->link.resent_ms &&
           all->link.requests == 0 && all->link.retry_ms == 0;
}

static bool awaits_pace(const struct mqtt_subscriptions *all)
{
    bool has_obsolete = false;

    for (uint32_t i = 0; i < all->held.filters.count; i++)
        has_obsolete |= is_obsolete(&all->link.of[i]);
    return has_obsolete && all->link.pace == MQTT_PACE_BEHIND;
}

void mqtt_subscriptions_warning(const struct mqtt_subscriptions *all,
                                char ret_text[FLOW_TEXT_MAX + 1])
{
    static const char remedy[] = "if you know that filter, add it to topics and remove it again; "
                                 "otherwise set a new client_id while the devices are quiet";
    const struct mqtt_subscriptions_link *link = &all->link;

    if (link->has_qos_0)
        flow_set_text(ret_text, "the broker grants only QoS 0, so messages can be lost; allow "
                                "QoS 1");
    else if (link->is_stuck)
        flow_set_text(ret_text, "the broker refuses to end the subscription to a removed topic, so "
                                "messages can be stored twice; allow the site to unsubscribe");
    else if (awaits_pace(all))
        flow_set_text(ret_text, "the change of topics waits until the site has caught up, because "
                                "the broker may discard what it has queued for the old ones; if "
                                "that lasts, check the link or lower the rate of messages");
    else if (link->overlap[0] != '\0')
        flow_set_text(ret_text, "%s", link->overlap);
    else if (link->stray[0] != '\0')
        flow_set_text(ret_text,
                      "the session has a filter that the site does not know, since the broker "
                      "delivers \"%s\"; the site discards that, but may store other messages "
                      "twice; %s",
                      link->stray, remedy);
    else if (link->pairs >= MQTT_SUBSCRIPTIONS_PAIRS)
        flow_set_text(ret_text,
                      "messages arrive twice, so the session seems to have a filter that the site "
                      "does not know; %s",
                      remedy);
    else
        ret_text[0] = '\0';
}

/* ---- Messages ------------------------------------------------------------------------------ */

static bool matches(const char *filter, struct slice topic)
{
    return mqtt_packet_filter_matches(slice_from_text(filter), topic);
}

static uint32_t count_matches(const struct mqtt_subscriptions *all, struct slice topic,
                              bool (*is)(const struct mqtt_subscription *one))
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < all->held.filters.count; i++)
        count += is(&all->link.of[i]) && matches(all->held.filters.texts[i], topic);
    return count;
}

static bool may_deliver(const struct mqtt_subscription *one)
{
    return may_exist(one) || one->awaits_suback || one->awaits_unsuback;
}

/* Such a message is stored anyway, because a device may well repeat a reading. */
static void take_repeated(struct mqtt_subscriptions *all, struct slice topic, uint32_t count)
{
    struct mqtt_subscriptions_link *link = &all->link;
    bool is_explained =
        count_matches(all, topic, is_obsolete) > 0 && count_matches(all, topic, may_deliver) > 1;

    /* The queue can still have the copies of a filter that has been removed. */
    link->is_doubted |= is_explained;
    all->may_have_doubled |= link->is_doubted && count == 2;
    if (all->held.may_have_others && !link->is_doubted && count <= 3)
        link->pairs += count == 2 ? 1 : -1;
}

/* Release 0.13.0 subscribed to wider filters than were configured, whose queue may go on after
 * their removal. NATS sends its own traffic to `#`, on topics that begin with `$`. */
static void take_unwanted(struct mqtt_subscriptions *all, struct slice topic)
{
    if (all->link.stray[0] == '\0' && !all->link.has_shrunk && !slice_starts_with(topic, "$") &&
        count_matches(all, topic, may_exist) == 0)
        mqtt_stats_printable(topic, all->link.stray, sizeof all->link.stray);
}

bool mqtt_subscriptions_wants(struct mqtt_subscriptions *all, const struct mqtt_publish *publish)
{
    struct mqtt_subscriptions_link *link = &all->link;
    uint32_t at = all->held.topics.count, count;

    while (at > 0 && !matches(all->held.topics.texts[at - 1], publish->topic))
        at--;
    if (at == 0) {
        take_unwanted(all, publish->topic);
        return false;
    }
    if (publish->retain) /* A new subscription sends it, and only its dated rows are stored. */
        return true;
    count = mqtt_copies_note(&link->copies, publish, link->now_ms);
    if (count > 1)
        take_repeated(all, publish->topic, count);
    return true;
}
