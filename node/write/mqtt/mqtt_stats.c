#include "node/write/mqtt/mqtt_stats.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/log_line.h"
#include "storage/base/types.h"
#include "storage/base/utf8.h"

/* What one thread has counted, by the number of the rule. The counts never fall, and are relaxed,
 * since they publish nothing else. */
struct counters {
    struct counters *next;
    _Atomic uint64_t of[PAYLOAD_RULE_NUMBERS][MQTT_COUNTS];
};

static _Thread_local struct counters *own;

/* The lock guards all that follows. Only `topic_hash` is also read without it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct counters common; /* For threads without memory. It begins the list of all. */
static struct {
    _Atomic uint64_t topic_hash; /* Of the rule that is counted. */
    struct mqtt_counts earlier;  /* What other rules with its number have counted. */
} by_rule[PAYLOAD_RULE_NUMBERS];
static struct mqtt_rejection rejections[MQTT_REJECTIONS_MAX];
static uint64_t rejection_count;

/* ---- Counts -------------------------------------------------------------------------------- */

static uint64_t hash_of(const struct payload_rule *rule)
{
    return key_hash(rule->topic, strlen(rule->topic));
}

static void add_to(struct counters *counters, uint32_t number, const struct mqtt_counts *counts)
{
    for (size_t i = 0; i < MQTT_COUNTS; i++) {
        _Atomic uint64_t *count = &counters->of[number][i];

        atomic_store_explicit(count,
                              atomic_load_explicit(count, memory_order_relaxed) + counts->of[i],
                              memory_order_relaxed);
    }
}

/* Sum up the rules from `first` to before `end`, over all threads. */
static struct mqtt_counts sum(uint32_t first, uint32_t end)
{
    struct mqtt_counts counts = {0};

    for (const struct counters *each = &common; each != NULL; each = each->next) {
        for (uint32_t number = first; number < end; number++) {
            for (size_t i = 0; i < MQTT_COUNTS; i++)
                counts.of[i] += atomic_load_explicit(&each->of[number][i], memory_order_relaxed);
        }
    }
    return counts;
}

void mqtt_stats_add(const struct payload_rule *rule, const struct mqtt_counts *counts)
{
    uint64_t hash = hash_of(rule);

    if (own != NULL && by_rule[rule->number].topic_hash == hash) {
        add_to(own, rule->number, counts);
        return;
    }
    pthread_mutex_lock(&lock);
    if (own == NULL && (own = calloc(1, sizeof *own)) != NULL) {
        own->next = common.next;
        common.next = own;
    }
    if (by_rule[rule->number].topic_hash != hash) {
        by_rule[rule->number].earlier = sum(rule->number, rule->number + 1);
        by_rule[rule->number].topic_hash = hash; /* Only now may others count for this rule. */
    }
    add_to(own != NULL ? own : &common, rule->number, counts);
    pthread_mutex_unlock(&lock);
}

struct mqtt_counts mqtt_stats_get(const struct payload_rule *rule)
{
    struct mqtt_counts counts = {0};

    pthread_mutex_lock(&lock);
    if (rule == NULL) {
        counts = sum(0, PAYLOAD_RULE_NUMBERS);
    } else if (by_rule[rule->number].topic_hash == hash_of(rule)) {
        counts = sum(rule->number, rule->number + 1);
        for (size_t i = 0; i < MQTT_COUNTS; i++)
            counts.of[i] -= by_rule[rule->number].earlier.of[i];
    }
    pthread_mutex_unlock(&lock);
    return counts;
}

/* ---- Rejections ---------------------------------------------------------------------------- */

void mqtt_stats_printable(struct slice text, char *ret_text, size_t size)
{
    enum { ESCAPE_SIZE = 4 };
    const uint8_t *bytes = (const uint8_t *)text.data;
    size_t used = 0;

    for (size_t at = 0; at < text.size;) {
        size_t width =
            bytes[at] < ' ' || bytes[at] == 0x7f ? 0 : utf8_size(bytes + at, text.size - at);

        if (width == 2 && bytes[at] == 0xc2 && bytes[at + 1] < 0xa0) /* Terminals obey C1 too. */
            width = 0;
        if (used + (width == 0 ? ESCAPE_SIZE : width) >= size)
            break;
        if (width == 0) {
            used += (size_t)snprintf(ret_text + used, ESCAPE_SIZE + 1, "\\x%02x", bytes[at++]);
        } else {
            memcpy(ret_text + used, bytes + at, width);
            used += width;
            at += width;
        }
    }
    ret_text[used] = '\0';
}

void mqtt_stats_reject(const char *source, const struct payload_rule *rule, int64_t time_ns,
                       struct slice topic, struct slice payload, const char *reason)
{
    struct mqtt_rejection sample = {.time_ns = time_ns};

    mqtt_stats_printable(slice_from_text(source), sample.source, sizeof sample.source);
    mqtt_stats_printable(slice_from_text(rule->name), sample.rule, sizeof sample.rule);
    mqtt_stats_printable(topic, sample.topic, sizeof sample.topic);
    mqtt_stats_printable(payload, sample.payload, sizeof sample.payload);
    mqtt_stats_printable(slice_from_text(reason), sample.reason, sizeof sample.reason);
    pthread_mutex_lock(&lock);
    rejections[rejection_count++ % MQTT_REJECTIONS_MAX] = sample;
    pthread_mutex_unlock(&lock);
    log_every(10000, LOG_WARN, "mqtt: rejected a message from \"%s\" on topic \"%s\": %s",
              sample.source, sample.topic, sample.reason);
}

uint32_t mqtt_stats_rejections(struct mqtt_rejection ret_rejections[MQTT_REJECTIONS_MAX])
{
    uint32_t count = 0;

    pthread_mutex_lock(&lock);
    for (; count < MQTT_REJECTIONS_MAX && count < rejection_count; count++)
        ret_rejections[count] = rejections[(rejection_count - 1 - count) % MQTT_REJECTIONS_MAX];
    pthread_mutex_unlock(&lock);
    return count;
}
