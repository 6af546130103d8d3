#include "node/write/mqtt/mqtt_trouble.h"

#include <pthread.h>

#include "client/common/protocol/dead_letter_budget.h"
#include "node/worker/report_table.h"
#include "storage/base/check.h"
#include "storage/base/log_line.h"
#include "storage/text/quote.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* Of the budgets. */
static struct dead_letter_budget losses, doubts;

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
    bool is_loss = letter->is_rejected || letter->left_out > 0;
    struct dead_letter_space own = dead_letter_budget_space();
    enum err err;

    own.bound /= is_loss ? 1 : 2;
    pthread_mutex_lock(&lock);
    err = dead_letter_budget_take(is_loss ? &losses : &doubts, own, bound, "mqtt.rejected_bytes",
                                  letter, now_ms);
    pthread_mutex_unlock(&lock);
    return err;
}

void mqtt_trouble_discard(const char *source, struct slice topic, const char *reason, enum err code,
                          uint64_t now_ms)
{
    struct mqtt_trouble trouble = trouble_of(source, code, now_ms);

    mqtt_stats_printable(slice_from_text(reason), trouble.reason, sizeof trouble.reason);
    report_table_put((struct report_slot){.kind = REPORT_MQTT_DISCARD}, &trouble, sizeof trouble);
    log_every(60000, LOG_WARN, "mqtt: could not keep a message from \"%s\" on topic \"%s\": %s",
              trouble.source, quote(topic).text, trouble.cause);
}

struct mqtt_trouble mqtt_trouble_last_discard(void)
{
    struct mqtt_trouble trouble = {0};

    (void)report_table_get(REPORT_MQTT_DISCARD, 0, 0, sizeof trouble, &trouble);
    return trouble;
}

/* ---- Blocked routes ------------------------------------------------------------------------ */

void mqtt_trouble_block(uint64_t route, const char *source, enum err code, uint64_t now_ms)
{
    struct mqtt_trouble trouble = trouble_of(source, code, now_ms);
    uint64_t valid_ms =
        mqtt_trouble_is_lasting(code) ? MQTT_TROUBLE_LASTING_MS : MQTT_TROUBLE_TRANSIENT_MS;

    trouble.route = route;
    report_table_put((struct report_slot){REPORT_MQTT_BLOCKED, route, now_ms, valid_ms}, &trouble,
                     sizeof trouble);
}

bool mqtt_trouble_is_blocked(void)
{
    return !report_table_is_empty(REPORT_MQTT_BLOCKED);
}

void mqtt_trouble_unblock(uint64_t route)
{
    report_table_remove(REPORT_MQTT_BLOCKED, route);
}

struct listing {
    struct mqtt_trouble *all;
    uint32_t count;
};

static void append(void *ctx, uint64_t key, const void *record, size_t size)
{
    struct listing *listing = ctx;

    (void)key;
    CHECK(listing->count < MQTT_TROUBLE_BLOCKED_MAX);
    memcpy(&listing->all[listing->count++], record, size);
}

uint32_t mqtt_trouble_blocked(uint64_t now_ms,
                              struct mqtt_trouble ret_all[MQTT_TROUBLE_BLOCKED_MAX])
{
    return report_table_each(REPORT_MQTT_BLOCKED, now_ms, append, &(struct listing){ret_all, 0});
}
