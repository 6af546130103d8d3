#include "node/write/mqtt/mqtt_subscriptions.h"

#include <assert.h>

#include "storage/base/check.h"
#include "storage/base/types.h"

enum {
    /* The identifier of a SUBSCRIBE is 1 plus the position in the plan. That of an UNSUBSCRIBE is
     * ID_HELD plus the position in `held`, and those of a sweep begin at ID_SWEEP. */
    ID_HELD = 1 + OPTIONS_TOPICS_MAX,
    ID_SWEEP = ID_HELD + MQTT_FILTERS_MAX,
    COPY_PROBES = 8,
};

static_assert(OPTIONS_TOPICS_MAX <= 32, "a set of the plan's filters is a uint32_t");

enum fate { FATE_PLANNED, FATE_OBSOLETE, FATE_REMOVED };

static bool has_requests(const struct mqtt_subscriptions *all)
{
    return all->link.awaited != 0 || all->link.unsubscribing > 0;
}

static bool has_all_granted(const struct mqtt_subscriptions *all)
{
    return !all->link.needs_plan && all->link.granted == (UINT64_C(1) << all->plan.count) - 1;
}

static void update_caveat(struct mqtt_subscriptions *all)
{
    all->caveat =
        all->link.has_qos_0  ? "the broker grants only QoS 0, so messages can be lost; allow QoS 1"
        : all->link.is_stuck ? "the broker refuses to end the subscription to a removed topic, so "
                               "messages can be stored twice; allow the site to unsubscribe"
        : all->link.overlaps ? "some topics overlap, and the site cannot subscribe to one filter "
                               "that covers them, so messages can be stored twice; remove the "
                               "overlap, or allow that filter"
                             : NULL;
}

/* ---- Planning ------------------------------------------------------------------------------ */

/* Drop the filters that the broker has removed, and find the obsolete ones. */
static void update_fates(struct mqtt_subscriptions *all)
{
    struct mqtt_filters *held = &all->held.filters;

    for (uint32_t i = held->count; i-- > 0;) {
        if (all->link.fates[i] == FATE_REMOVED) {
            mqtt_filters_remove(held, i);
            all->has_changed = true;
        }
    }
    memset(all->link.fates, FATE_PLANNED, sizeof all->link.fates);
    for (uint32_t i = 0; i < held->count; i++) {
        if (!mqtt_filters_has(&all->plan, held->texts[i]))
            all->link.fates[i] = FATE_OBSOLETE;
    }
}

static bool is_configured(const struct options_broker *options, const char *topic)
{
    for (uint32_t i = 0; i < options->topic_count; i++) {
        if (strcmp(options->topics[i], topic) == 0)
            return true;
    }
    return false;
}

/* Add the configured topics to `held`, and drop the earlier ones once their backlog has arrived. */
static void update_topics(struct mqtt_subscriptions *all)
{
    struct mqtt_filters *topics = &all->held.topics;

    for (uint32_t i = topics->count; all->link.may_unsubscribe && i-- > 0;) {
        if (!is_configured(all->options, topics->texts[i])) {
            mqtt_filters_remove(topics, i);
            all->has_changed = true;
        }
    }
    for (uint32_t i = 0; i < all->options->topic_count; i++) {
        if (!mqtt_filters_has(topics, all->options->topics[i]))
            all->has_changed |= mqtt_filters_add(topics, all->options->topics[i]);
    }
}

static void make_plan(struct mqtt_subscriptions *all)
{
    struct mqtt_filters next;
    uint32_t granted = 0;

    CHECK(!has_requests(all));
    next.count = 0;
    for (uint32_t i = 0; i < all->options->topic_count; i++)
        (void)mqtt_filters_add(&next, all->options->topics[i]);
    all->link.overlaps = !mqtt_filters_merge(&next, &all->refused);
    for (uint32_t i = 0; i < next.count; i++) {
        uint32_t at = mqtt_filters_find(&all->plan, next.texts[i]);

        if (at < all->plan.count)
            granted |= (all->link.granted >> at & 1) << i;
    }
    all->plan.count = next.count;
    memcpy(all->plan.texts, next.texts, next.count * sizeof *next.texts);
    all->link.granted = granted;
    all->link.needs_plan = false;
    update_fates(all);
    update_caveat(all);
}

void mqtt_subscriptions_begin(struct mqtt_subscriptions *all, enum mqtt_version version,
                              bool session_present, uint64_t now_ms)
{
    memset(&all->link, 0, sizeof all->link);
    all->link.version = version;
    all->link.now_ms = now_ms;
    all->may_have_doubled = false;
    all->link.is_resumed = all->link.is_as_found = session_present;
    if (session_present && version != MQTT_V5)
        all->link.resent_ms = now_ms + MQTT_SUBSCRIPTIONS_RESEND_MS;
    all->refused.count = 0;
    make_plan(all);
    if (session_present)
        return;
    /* The plan's filters stay in `held`, so that subscribing need not wait for a commit. */
    for (uint32_t i = 0; i < all->held.filters.count; i++) {
        if (all->link.fates[i] == FATE_OBSOLETE)
            all->link.fates[i] = FATE_REMOVED;
    }
    update_fates(all);
    all->has_changed |= all->held.is_incomplete;
    all->held.is_incomplete = all->held.needs_sweep = false;
}

void mqtt_subscriptions_replan(struct mqtt_subscriptions *all)
{
    all->link.needs_plan = true;
    all->link.is_stuck = all->link.is_sweeping = false;
    all->refused.count = 0;
    all->held.needs_sweep = all->held.is_incomplete;
    memset(all->link.repeating, 0, sizeof all->link.repeating);
}

/* ---- Subscribing --------------------------------------------------------------------------- */

static bool overlaps_obsolete(const struct mqtt_subscriptions *all, const char *filter)
{
    for (uint32_t i = 0; i < all->held.filters.count; i++) {
        if (all->link.fates[i] == FATE_OBSOLETE &&
            mqtt_filters_overlap(all->held.filters.texts[i], filter))
            return true;
    }
    return false;
}

/* Returns a bit for each filter of the plan that is to be subscribed now. */
static uint32_t find_due(const struct mqtt_subscriptions *all)
{
    uint32_t due = 0;

    for (uint32_t i = 0; i < all->plan.count; i++) {
        const char *filter = all->plan.texts[i];

        if (all->link.granted >> i & 1 ||
            (all->link.now_ms < all->link.retry_ms && mqtt_filters_has(&all->refused, filter)))
            continue;
        if (all->link.may_unsubscribe || !(all->held.needs_sweep || overlaps_obsolete(all, filter)))
            due |= UINT32_C(1) << i;
    }
    return due;
}

static void hold(struct mqtt_subscriptions *all, const char *filter)
{
    if (mqtt_filters_has(&all->held.filters, filter))
        return;
    if (all->held.filters.count == MQTT_FILTERS_MAX) { /* Sweeps will find the forgotten one. */
        uint8_t *oldest = memchr(all->link.fates, FATE_OBSOLETE, sizeof all->link.fates);

        CHECK(oldest != NULL);
        *oldest = FATE_REMOVED;
        update_fates(all);
        all->held.is_incomplete = true;
    }
    (void)mqtt_filters_add(&all->held.filters, filter);
    all->has_changed = all->awaits_save = true;
}

static void subscribe(struct mqtt_subscriptions *all, uint32_t due, struct bytes *out)
{
    for (uint32_t i = 0; i < all->plan.count; i++) {
        if (due >> i & 1)
            hold(all, all->plan.texts[i]);
    }
    for (uint32_t i = 0; i < all->plan.count && !all->awaits_save; i++) {
        struct slice filter = slice_from_text(all->plan.texts[i]);

        if (!(due >> i & 1))
            continue;
        if (overlaps_obsolete(all, all->plan.texts[i]))
            all->link.copies_until_ms = UINT64_MAX;
        mqtt_packet_put_subscribe(out, all->link.version, MQTT_SUBSCRIBE, (uint16_t)(i + 1),
                                  &filter, 1, 1 | MQTT_RETAINED_IF_NEW);
        all->link.awaited |= UINT32_C(1) << i;
    }
}

static enum err take_suback(struct mqtt_subscriptions *all, const struct mqtt_suback *suback)
{
    uint32_t at = suback->id - 1u, refused_at;
    const char *filter;
    uint8_t reason;

    if (at >= all->plan.count || !(all->link.awaited >> at & 1) || suback->reasons.size != 1)
        return err_set(ERR_INVALID, "the broker sent a SUBACK that matches no SUBSCRIBE");
    all->link.awaited &= ~(UINT32_C(1) << at);
    filter = all->plan.texts[at];
    reason = (uint8_t)suback->reasons.data[0];
    refused_at = mqtt_filters_find(&all->refused, filter);
    if (reason >= MQTT_FAILED) {
        /* If the set is full, the filter could not be kept from being due again at once. */
        if (!mqtt_filters_add(&all->refused, filter))
            return err_set(ERR_INVALID, "the broker refuses too many topics; check its rules");
        all->link.needs_plan = true;
        all->link.retry_ms = all->link.now_ms + MQTT_SUBSCRIPTIONS_RETRY_MS;
        return err_set(ERR_DENIED,
                       "the broker refused the topic \"%s\": %s; check its access rules", filter,
                       mqtt_packet_reason_name(reason));
    }
    all->link.granted |= UINT32_C(1) << at;
    if (refused_at < all->refused.count) {
        mqtt_filters_remove(&all->refused, refused_at);
        all->link.needs_plan = true;
    }
    if (reason > 0)
        return ERR_OK;
    all->link.has_qos_0 = true;
    return err_set(ERR_DENIED, "the broker granted only QoS 0 for \"%s\": messages can be lost",
                   filter);
}

/* ---- Unsubscribing ------------------------------------------------------------------------- */

static void unsubscribe(struct mqtt_subscriptions *all, uint32_t id, const char *filter,
                        struct bytes *out)
{
    struct slice text = slice_from_text(filter);

    mqtt_packet_put_subscribe(out, all->link.version, MQTT_UNSUBSCRIBE, (uint16_t)id, &text, 1, 0);
    all->link.unsubscribing++;
}

/* Whether a filter may deliver topics that no granted one does. */
static bool is_needed(const struct mqtt_subscriptions *all, const char *filter)
{
    for (uint32_t i = 0; i < all->plan.count; i++) {
        if (!(all->link.granted >> i & 1) && mqtt_filters_overlap(all->plan.texts[i], filter))
            return true;
    }
    return false;
}

static void unsubscribe_obsolete(struct mqtt_subscriptions *all, struct bytes *out)
{
    for (uint32_t i = 0; i < all->held.filters.count && !all->link.is_stuck; i++) {
        const char *filter = all->held.filters.texts[i];

        if (all->link.fates[i] == FATE_OBSOLETE && !is_needed(all, filter))
            unsubscribe(all, ID_HELD + i, filter, out);
    }
}

struct sweep {
    struct mqtt_subscriptions *all;
    struct bytes *out;
};

static void sweep_filter(void *ctx, const char *filter)
{
    const struct sweep *sweep = ctx;
    struct mqtt_subscriptions *all = sweep->all;
    uint32_t id = ID_SWEEP + all->link.unsubscribing;

    if (id <= UINT16_MAX && !mqtt_filters_has(&all->held.filters, filter) &&
        !is_needed(all, filter))
        unsubscribe(all, id, filter, sweep->out);
}

static void sweep(struct mqtt_subscriptions *all, struct bytes *out)
{
    struct sweep sweep = {all, out};

    all->link.is_sweeping = all->held.needs_sweep;
    for (uint32_t i = 0; i < all->plan.count && all->link.is_sweeping; i++)
        mqtt_filters_each_covering(slice_from_text(all->plan.texts[i]), sweep_filter, &sweep);
    if (all->link.suspect_size > 0)
        mqtt_filters_each_covering((struct slice){all->link.suspect, all->link.suspect_size},
                                   sweep_filter, &sweep);
    all->link.suspect_size = 0;
}

static enum err take_unsuback(struct mqtt_subscriptions *all, const struct mqtt_suback *unsuback)
{
    uint8_t reason = unsuback->reasons.size > 0 ? (uint8_t)unsuback->reasons.data[0] : MQTT_SUCCESS;
    uint32_t at = (uint32_t)unsuback->id - ID_HELD;

    if (all->link.unsubscribing == 0 ||
        (unsuback->id < ID_SWEEP &&
         (at >= all->held.filters.count || all->link.fates[at] != FATE_OBSOLETE)))
        return err_set(ERR_INVALID, "the broker sent an UNSUBACK that matches no UNSUBSCRIBE");
    all->link.unsubscribing--;
    if (unsuback->id >= ID_SWEEP)
        return ERR_OK;
    if (reason < MQTT_FAILED) {
        all->link.fates[at] = FATE_REMOVED;
        all->held.is_incomplete = true;
        return ERR_OK;
    }
    all->link.is_stuck = true;
    return err_set(ERR_DENIED, "the broker refused to end the subscription to \"%s\": %s",
                   all->held.filters.texts[at], mqtt_packet_reason_name(reason));
}

/* ---- Steps --------------------------------------------------------------------------------- */

enum err mqtt_subscriptions_take_ack(struct mqtt_subscriptions *all,
                                     const struct mqtt_packet *packet)
{
    struct mqtt_suback ack;
    enum err err = mqtt_packet_get_suback(packet, all->link.version, &ack);

    if (err == ERR_OK)
        err = packet->type == MQTT_SUBACK ? take_suback(all, &ack) : take_unsuback(all, &ack);
    update_caveat(all);
    return err;
}

/* The broker has responded to all requests. */
static void settle(struct mqtt_subscriptions *all)
{
    if (all->link.is_sweeping) {
        all->link.is_sweeping = all->held.needs_sweep = false;
        all->has_changed = true;
    }
    if (all->link.needs_plan)
        make_plan(all);
    else if (memchr(all->link.fates, FATE_REMOVED, sizeof all->link.fates) != NULL)
        update_fates(all);
}

void mqtt_subscriptions_step(struct mqtt_subscriptions *all, bool has_backlog, uint64_t now_ms,
                             struct bytes *out)
{
    struct mqtt_subscriptions_link *link = &all->link;
    uint32_t due;

    link->now_ms = now_ms;
    link->may_unsubscribe = !has_backlog && now_ms >= link->resent_ms;
    link->is_as_found &= !link->may_unsubscribe;
    /* NATS sends the backlog of each filter by itself, so only its live messages come in pairs. */
    if (link->has_backlog && !has_backlog)
        link->pairs.count = 0;
    link->has_backlog = has_backlog;
    if (link->copies_until_ms != 0 && now_ms >= link->copies_until_ms) {
        memset(link->copies, 0, sizeof link->copies);
        link->copies_until_ms = 0;
    }
    if (has_requests(all))
        return;
    settle(all);
    update_topics(all);
    due = find_due(all);
    if (due != 0) {
        subscribe(all, due, out);
    } else if (link->may_unsubscribe) {
        unsubscribe_obsolete(all, out);
        sweep(all, out);
    }
    if (link->copies_until_ms == UINT64_MAX && !has_requests(all))
        link->copies_until_ms = now_ms + MQTT_SUBSCRIPTIONS_COPIES_MS;
}

bool mqtt_subscriptions_are_complete(const struct mqtt_subscriptions *all)
{
    return has_all_granted(all) && !all->held.needs_sweep;
}

bool mqtt_subscriptions_are_deferred(const struct mqtt_subscriptions *all)
{
    return !mqtt_subscriptions_are_complete(all) && !all->link.may_unsubscribe &&
           !has_requests(all) && all->refused.count == 0;
}

/* ---- Messages ------------------------------------------------------------------------------ */

static uint64_t hash_of(const struct mqtt_publish *publish)
{
    return 3 * key_hash(publish->topic.data, publish->topic.size) +
           key_hash(publish->payload.data, publish->payload.size);
}

static bool has_bit(const uint8_t bits[MQTT_SUBSCRIPTIONS_BITS / 8], uint64_t hash)
{
    return bits[hash % MQTT_SUBSCRIPTIONS_BITS / 8] >> hash % 8 & 1;
}

static void set_bit(uint8_t bits[MQTT_SUBSCRIPTIONS_BITS / 8], uint64_t hash)
{
    bits[hash % MQTT_SUBSCRIPTIONS_BITS / 8] |= (uint8_t)(1 << hash % 8);
}

/* The subscriptions that deliver a topic now. NATS delivers before its SUBACK, and mosquitto does
 * not. Counting one too many could drop a reading, so the earlier start is only for MQTT 3.1.1. */
static uint32_t count_deliveries(const struct mqtt_subscriptions *all, struct slice topic)
{
    uint32_t active = all->link.granted | (all->link.version == MQTT_V5 ? 0 : all->link.awaited);
    uint32_t count = 0;

    for (uint32_t i = 0; i < all->plan.count; i++)
        count += active >> i & 1 &&
                 mqtt_packet_filter_matches(slice_from_text(all->plan.texts[i]), topic);
    for (uint32_t i = 0; i < all->held.filters.count; i++)
        count += all->link.fates[i] == FATE_OBSOLETE &&
                 !mqtt_filters_has(&all->refused, all->held.filters.texts[i]) &&
                 mqtt_packet_filter_matches(slice_from_text(all->held.filters.texts[i]), topic);
    return count;
}

/* If the table has no space for a message, its copies are stored too. */
static bool is_copy(struct mqtt_subscriptions *all, const struct mqtt_publish *publish)
{
    struct mqtt_subscriptions_copy *unused = NULL;
    uint64_t hash = hash_of(publish);
    uint32_t count;

    if (all->link.version != MQTT_V5 && has_bit(all->link.repeating, hash))
        return false;
    for (uint32_t i = 0; i < COPY_PROBES; i++) {
        struct mqtt_subscriptions_copy *copy =
            &all->link.copies[(hash + i) % MQTT_SUBSCRIPTIONS_COPIES_MAX];

        if (copy->count == 0) {
            unused = copy;
        } else if (copy->hash == hash) {
            copy->count--;
            return true;
        }
    }
    count = all->link.copies_until_ms == UINT64_MAX ? count_deliveries(all, publish->topic) : 0;
    if (count > 1 && unused != NULL)
        *unused = (struct mqtt_subscriptions_copy){hash, count - 1};
    return false;
}

static bool is_repeated(struct mqtt_subscriptions *all, const struct mqtt_publish *publish)
{
    uint64_t hash = hash_of(publish);
    uint32_t *recent = &all->link.recent[hash % MQTT_SUBSCRIPTIONS_RECENT_MAX];
    uint32_t before = *recent;

    *recent = (uint32_t)((hash >> 32) + all->link.now_ms / 1024);
    if (*recent == before && all->link.copies_until_ms == 0)
        set_bit(all->link.repeating, hash);
    return *recent == before;
}

/* A device may well repeat its readings, so each topic is swept only once for a connection. NATS
 * sends its own traffic to `#`, on ever new topics that begin with `$`. */
static void suspect(struct mqtt_subscriptions *all, struct slice topic)
{
    uint64_t hash = key_hash(topic.data, topic.size);

    if (all->link.suspect_size > 0 || has_bit(all->link.swept, hash) ||
        topic.size > sizeof all->link.suspect || !mqtt_packet_topic_is_valid(topic) ||
        slice_starts_with(topic, "$"))
        return;
    set_bit(all->link.swept, hash);
    all->link.suspect_size = (uint16_t)topic.size;
    memcpy(all->link.suspect, topic.data, topic.size);
}

/* Returns how many filters of `held` match a topic, and a hash of them. */
static uint32_t find_held(const struct mqtt_subscriptions *all, struct slice topic,
                          uint64_t *ret_hash)
{
    uint32_t count = 0;

    *ret_hash = 0;
    for (uint32_t i = 0; i < all->held.filters.count; i++) {
        struct slice filter = slice_from_text(all->held.filters.texts[i]);

        if (mqtt_packet_filter_matches(filter, topic)) {
            *ret_hash += key_hash(filter.data, filter.size);
            count++;
        }
    }
    return count;
}

static bool matches_topics(const struct mqtt_subscriptions *all, struct slice topic)
{
    for (uint32_t i = 0; i < all->options->topic_count; i++) {
        if (mqtt_packet_filter_matches(slice_from_text(all->options->topics[i]), topic))
            return true;
    }
    for (uint32_t i = 0; i < all->held.topics.count && !all->link.may_unsubscribe; i++) {
        if (mqtt_packet_filter_matches(slice_from_text(all->held.topics.texts[i]), topic))
            return true;
    }
    return false;
}

bool mqtt_subscriptions_wants(struct mqtt_subscriptions *all, const struct mqtt_publish *publish)
{
    bool matches = matches_topics(all, publish->topic), is_suspect;
    bool may_have_others = all->link.is_resumed || all->held.is_incomplete;
    uint32_t held_count = 0;
    uint64_t held_hash = 0;

    if (publish->retain) /* A new subscription sends it, and only its dated rows are stored. */
        return matches;
    if (matches && all->link.copies_until_ms != 0 && is_copy(all, publish))
        return false;
    if (matches && all->link.is_as_found && all->held.filters.count > 1)
        held_count = find_held(all, publish->topic, &held_hash);
    if (held_count > 1 &&
        mqtt_pairs_is_copy(&all->link.pairs, held_hash, held_count, hash_of(publish)))
        return false;
    if (!may_have_others && all->link.may_unsubscribe && !all->awaits_save)
        return matches; /* Neither a sweep nor a change needs to know what is repeated. */
    is_suspect =
        is_repeated(all, publish) || (!matches && count_deliveries(all, publish->topic) == 0);
    all->may_have_doubled |= is_suspect && held_count > 1;
    if (is_suspect && may_have_others)
        suspect(all, publish->topic);
    return matches;
}
