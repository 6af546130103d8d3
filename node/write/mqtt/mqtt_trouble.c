#include "node/write/mqtt/mqtt_trouble.h"

#include <pthread.h>
#include <stdatomic.h>

#include "client/common/protocol/dead_letter_budget.h"
#include "storage/base/log_line.h"
#include "storage/text/quote.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct dead_letter_budget losses, doubts;
static struct mqtt_trouble last_discard;
static struct mqtt_trouble blocked[MQTT_TROUBLE_BLOCKED_MAX]; /* The oldest first. */
static _Atomic uint32_t blocked_count;                        /* Written under the lock. */

static struct mqtt_trouble trouble_of(const char *source, enum err code, uint64_t now_ms)
{
    struct mqtt_trouble trouble = {.at_ms = now_ms, .code = code};

    mqtt_stats_printable(slice_from_text(source), trouble.source, sizeof trouble.source);
    mqtt_stats_printable(slice_from_text(err_detail()), trouble.cause, sizeof trouble.cause);
    return trouble;
}

/* ---- Discarded messages -------------------------------------------------------------------- */

enum err mqtt_trouble_charge(const struct dead_letter *letter, uint64_t bound, uint64_t now_ms)
{
    bool fits;

    if (bound == 0)
        return err_set(ERR_LIMIT, "mqtt.rejected_bytes is 0");
    pthread_mutex_lock(&lock);
    fits = dead_letter_budget_take(letter->is_rejected || letter->left_out > 0 ? &losses : &doubts,
                                   bound, letter, now_ms);
    pthread_mutex_unlock(&lock);
    if (fits)
        return ERR_OK;
    return err_set(ERR_LIMIT,
                   "topic \"%s\" has used its share of mqtt.rejected_bytes for the day; correct "
                   "the device or its rule, or raise the setting",
                   quote(letter->topic).text);
}

void mqtt_trouble_discard(const char *source, struct slice topic, const char *reason, enum err code,
                          uint64_t now_ms)
{
    struct mqtt_trouble trouble = trouble_of(source, code, now_ms);

    mqtt_stats_printable(slice_from_text(reason), trouble.reason, sizeof trouble.reason);
    pthread_mutex_lock(&lock);
    last_discard = trouble;
    pthread_mutex_unlock(&lock);
    log_every(60000, LOG_WARN, "mqtt: could not keep a message from \"%s\" on topic \"%s\": %s",
              trouble.source, quote(topic).text, trouble.cause);
}

struct mqtt_trouble mqtt_trouble_last_discard(void)
{
    struct mqtt_trouble trouble;

    pthread_mutex_lock(&lock);
    trouble = last_discard;
    pthread_mutex_unlock(&lock);
    return trouble;
}

/* ---- Blocked routes ------------------------------------------------------------------------ */

/* Under the lock. Remove the routes that have expired, and `*route` unless that is NULL. */
static uint32_t prune(const uint64_t *route, uint64_t now_ms)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < blocked_count; i++) {
        uint64_t stay_ms = mqtt_trouble_is_lasting(blocked[i].code) ? MQTT_TROUBLE_LASTING_MS
                                                                    : MQTT_TROUBLE_TRANSIENT_MS;

        if (blocked[i].at_ms + stay_ms > now_ms && (route == NULL || blocked[i].route != *route))
            blocked[count++] = blocked[i];
    }
    blocked_count = count;
    return count;
}

void mqtt_trouble_block(uint64_t route, const char *source, enum err code, uint64_t now_ms)
{
    struct mqtt_trouble trouble = trouble_of(source, code, now_ms);
    uint32_t count;

    trouble.route = route;
    pthread_mutex_lock(&lock);
    count = prune(&route, now_ms);
    if (count == MQTT_TROUBLE_BLOCKED_MAX)
        memmove(blocked, blocked + 1, --count * sizeof *blocked);
    blocked[count] = trouble;
    blocked_count = count + 1;
    pthread_mutex_unlock(&lock);
}

bool mqtt_trouble_is_blocked(void)
{
    return atomic_load_explicit(&blocked_count, memory_order_relaxed) > 0;
}

void mqtt_trouble_unblock(uint64_t route, uint64_t now_ms)
{
    pthread_mutex_lock(&lock);
    (void)prune(&route, now_ms);
    pthread_mutex_unlock(&lock);
}

uint32_t mqtt_trouble_blocked(uint64_t now_ms,
                              struct mqtt_trouble ret_all[MQTT_TROUBLE_BLOCKED_MAX])
{
    uint32_t count;

    pthread_mutex_lock(&lock);
    count = prune(NULL, now_ms);
    memcpy(ret_all, blocked, count * sizeof *blocked);
    pthread_mutex_unlock(&lock);
    return count;
}
