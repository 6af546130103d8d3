#include "client/common/payload/payload_time.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "client/common/payload/payload_json.h"
#include "storage/base/clk.h"
#include "storage/text/calendar.h"
#include "storage/text/epoch.h"
#include "storage/text/quote.h"

#define MINUTE       (60 * NS_PER_S)
#define DAY          (DAY_S * NS_PER_S)
#define PAST_MAX     (731 * DAY)
#define YEAR_2023_NS (INT64_C(1672531200) * NS_PER_S)

enum { DAY_S = 86400, UPTIME_PROBES = 4 };

/* ---- Uptimes ------------------------------------------------------------------------------- */

/* Return the entry of the topic, or else the one to replace. */
static struct payload_uptime *find_uptime(struct payload *payload, uint64_t topic)
{
    struct payload_uptime *oldest = NULL;

    for (uint64_t i = 0; i < UPTIME_PROBES; i++) {
        struct payload_uptime *each = &payload->uptimes[(topic + i) % PAYLOAD_UPTIMES];

        if (each->topic == topic)
            return each;
        if (oldest == NULL || each->arrival_ns < oldest->arrival_ns)
            oldest = each;
    }
    return oldest;
}

static bool advances_at(const struct payload_uptime *last, const struct payload_uptime *now,
                        int64_t rate, int64_t slack_ns)
{
    int64_t elapsed_ns = now->arrival_ns - last->arrival_ns;

    return llabs(elapsed_ns) < DAY && llabs((now->read_ns - last->read_ns) / rate - elapsed_ns) <=
                                          llabs(elapsed_ns) / 10 + slack_ns;
}

/* Whether a positive timestamp continues the uptime of its topic. Only implausible ones can reveal
 * an uptime, since a device that sends its backlog may advance at any rate. */
static __attribute__((noinline)) bool follow_uptime(struct payload *payload, int64_t read_ns,
                                                    bool is_in_range)
{
    const struct payload_message *message = payload->message;
    struct payload_uptime now = {.topic = key_hash(message->topic.data, message->topic.size),
                                 .read_ns = read_ns,
                                 .arrival_ns = message->arrival_ns};
    struct payload_uptime *last = find_uptime(payload, now.topic);
    bool is_known = last->topic == now.topic;

    if (is_known && last->rate != 0 && advances_at(last, &now, last->rate, 30 * NS_PER_S)) {
        now.rate = last->rate;
        *last = now;
        return true;
    }
    if (is_in_range || (is_known && llabs(now.arrival_ns - last->arrival_ns) < 2 * NS_PER_S))
        return false;
    for (int64_t rate = 1000; is_known && rate <= 1000000; rate *= 1000) {
        if (advances_at(last, &now, rate, 0))
            now.rate = rate;
    }
    *last = now;
    return false;
}

bool payload_time_is_in_range(int64_t time_ns, int64_t arrival_ns)
{
    return time_ns - arrival_ns >= -PAST_MAX && time_ns - arrival_ns <= DAY;
}

bool payload_time_is_current(int64_t time_ns, int64_t arrival_ns)
{
    return time_ns > 0 && arrival_ns > 0 && llabs(time_ns - arrival_ns) <= MINUTE;
}

bool payload_time_is_plausible(struct payload *payload, struct payload_time time)
{
    int64_t arrival_ns = payload->message->arrival_ns, passed_ns = payload->message->passed_ns;
    bool is_in_range;

    if (payload->message->is_will) /* At its own time, it would precede its client's messages. */
        return !time.is_own && time.ns >= 0 && time.ns < NS_PER_S;
    if (payload->rule->trusts_time)
        return true;
    if (!time.is_own)
        return time.ns >= -PAST_MAX && time.ns <= DAY;
    if (arrival_ns <= 0)
        return time.ns >= YEAR_2023_NS;
    if (time.ns <= 0)
        return false;
    if (payload_time_is_current(time.ns, arrival_ns)) /* Even an uptime would be nearly right. */
        return true;
    is_in_range = payload_time_is_in_range(time.ns, arrival_ns);
    if (follow_uptime(payload, time.ns, is_in_range))
        return false;
    if (!is_in_range && time.ns < arrival_ns && passed_ns > 0 &&
        time.ns >= passed_ns - PAST_MAX / 2)
        payload_build_doubt(payload, PAYLOAD_DOUBT_LIKELY, PAYLOAD_TEXT("time"),
                            "it is not used, but the site's clock may be years ahead; if so, set "
                            "the clock, and trust_time in a rule");
    return is_in_range;
}

/* ---- One node ------------------------------------------------------------------------------ */

static struct payload_time from_wall(const struct time_zone *zone, int64_t wall_ns)
{
    int64_t wall_s = wall_ns / NS_PER_S;
    /* No zone is a day away from UTC, and none changes twice in two days. */
    int32_t before_s = time_zone_offset_s(zone, wall_s - DAY_S);
    int32_t after_s = time_zone_offset_s(zone, wall_s + DAY_S);
    bool by_old = time_zone_offset_s(zone, wall_s - before_s) == before_s;
    bool by_new = time_zone_offset_s(zone, wall_s - after_s) == after_s;

    return (struct payload_time){wall_ns - (by_old || !by_new ? before_s : after_s) * NS_PER_S,
                                 true, by_old && by_new ? before_s - after_s : 0};
}

enum payload_time_kind payload_time_classify(const struct payload_mapping *rule,
                                             const struct json_node *node,
                                             struct payload_time *time)
{
    bool has_offset = true;
    int64_t ns;

    if (!payload_json_epoch(node, 0, &ns)) {
        if (node->kind != JSON_KIND_SCALAR || node->field.type != FIELD_STRING ||
            !calendar_read_wall(node->field.text, &ns, &has_offset))
            return PAYLOAD_TIME_OTHER;
        if (epoch_likely_unit(ns / NS_PER_S) != NS_PER_S)
            return PAYLOAD_TIME_UNSET;
    }
    *time = has_offset || rule->zone == NULL ? (struct payload_time){ns, true, 0}
                                             : from_wall(rule->zone, ns);
    return has_offset || rule->zone != NULL ? PAYLOAD_TIME_KNOWN : PAYLOAD_TIME_LOCAL;
}

static const char no_time[] =
    "it is not a time from 1990 to 2099, so it is not the row's timestamp";

const char *payload_time_read(const struct payload_mapping *rule, const struct json_node *node,
                              struct payload_time *ret_time)
{
    struct payload_time time;
    enum payload_time_kind kind = payload_time_classify(rule, node, &time);

    if (kind != PAYLOAD_TIME_KNOWN)
        return kind == PAYLOAD_TIME_LOCAL ? PAYLOAD_TIME_NO_OFFSET : no_time;
    *ret_time = time;
    return NULL;
}

/* ---- Records ------------------------------------------------------------------------------- */

static inline bool is_time_name(struct slice name)
{
    if (name.size == 2)
        return (name.data[0] | 0x20) == 't' && (name.data[1] | 0x20) == 's';
    return (name.size == 4 || name.size == 9) && (name.data[0] | 0x20) == 't' &&
           (name.data[1] | 0x20) == 'i' && strncasecmp(name.data, "timestamp", name.size) == 0;
}

/* Explain a member that should have been the timestamp of a record which has none. */
static void explain_unused(struct payload *payload, const struct json_node *node, bool is_alone)
{
    struct payload_time time = {0};
    enum payload_time_kind kind = payload_time_classify(payload->rule, node, &time);
    char what[QUOTE_MAX + 32];

    if (node->kind != JSON_KIND_SCALAR || node->field.text.size == 0)
        return;
    if (kind == PAYLOAD_TIME_LOCAL) {
        /* It may be the time of sending, which only further messages can show (payload_doubt.h). */
        if (is_alone && payload->rule->time.size == 0 &&
            payload_time_is_in_range(time.ns, payload->message->arrival_ns)) {
            payload->local_time = node->field.text.data;
            payload->local_ns = time.ns;
        } else {
            payload_build_doubt(payload,
                                is_alone && payload->rule->time.size == 0 ? PAYLOAD_DOUBT_NONE
                                                                          : PAYLOAD_DOUBT_LIKELY,
                                node->field.name, PAYLOAD_TIME_NO_OFFSET);
        }
        return;
    }
    payload->result.implausible_times++;
    if (payload->note != NULL) {
        (void)snprintf(what, sizeof what, "\"%s\" is a field", quote(node->field.name).text);
        payload_build_remark(payload, what,
                             kind == PAYLOAD_TIME_KNOWN ? PAYLOAD_IMPLAUSIBLE : no_time);
    }
}

/* Whether a member says nothing that `time` does not, or is a clock that the rule disregards. */
static bool is_redundant(const struct payload_mapping *rule, const struct json_node *node,
                         struct payload_time time)
{
    struct payload_time other = {0};
    enum payload_time_kind kind = payload_time_classify(rule, node, &other);

    if (!time.is_own)
        return kind != PAYLOAD_TIME_OTHER;
    return kind == PAYLOAD_TIME_KNOWN && llabs(other.ns - time.ns) < NS_PER_S;
}

static bool take(struct payload *payload, struct json_node *node, struct payload_time *time)
{
    struct payload_time read;

    if (payload_time_classify(payload->rule, node, &read) != PAYLOAD_TIME_KNOWN ||
        !payload_time_is_plausible(payload, read))
        return false;
    *time = read;
    return true;
}

struct json_node *payload_time_find(struct payload *payload, struct json_node *record,
                                    struct payload_time *time)
{
    const struct payload_mapping *rule = payload->rule;
    struct json_node *root = payload->json.nodes, *taken = NULL, *field = NULL;
    struct json_node *named = rule->time.size > 0 ? json_tree_find(record, rule->time) : NULL;
    bool is_alone = record == root || record->span + 1 == root->span;
    bool by_arrival = named == NULL && slice_equal(rule->time, PAYLOAD_TEXT("arrival"));
    uint32_t others = 0;

    payload->time_member = named;
    if (named != NULL && take(payload, named, time)) {
        taken = named;
    } else if (named != NULL) {
        explain_unused(payload, named, is_alone);
        field = named;
    } else if (rule->time.size > 0 && !by_arrival) {
        payload_build_note(payload, rule->time, "the rule's time is not in the message");
    }
    JSON_TREE_EACH (member, record) {
        if (member == named || !is_time_name(member->field.name))
            continue;
        others++;
        if (payload->time_member != NULL || rule->time.size > 0) /* It may be redundant. */
            payload->form = PAYLOAD_FORM_OTHER;
        payload->time_member = member;
        if (rule->time.size == 0 && take(payload, member, time)) {
            others -= taken == NULL;
            taken = member;
        }
    }
    if (taken != NULL)
        taken->is_used = taken->is_placed = true;
    if (field != NULL && rule->fields.count > 0)
        field->is_used = true;
    for (struct json_node *member = record + 1; others > 0; member += member->span) {
        if (member == named || member == taken || !is_time_name(member->field.name))
            continue;
        others--;
        if (taken == NULL && rule->time.size == 0) {
            explain_unused(payload, member, is_alone);
        } else if ((taken != NULL || by_arrival) && is_redundant(rule, member, *time)) {
            member->is_used = member->is_placed = true;
            if (rule->fields.count == 0)
                payload_build_note(payload, member->field.name, "the time is taken elsewhere");
        }
    }
    return rule->fields.count > 0 ? field : NULL;
}
