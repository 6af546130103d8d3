#include "node/write/mqtt/mqtt_backlog.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"

void mqtt_backlog_suspect(struct mqtt_backlog *backlog, uint64_t patience_ms, uint64_t now_ms)
{
    if (!backlog->may_remain)
        *backlog = (struct mqtt_backlog){.may_remain = true};
    if (backlog->deadline_ms < now_ms + patience_ms)
        backlog->deadline_ms = now_ms + patience_ms;
}

static void end_round(struct mqtt_backlog *backlog, struct mqtt_backlog_counts counts,
                      uint64_t now_ms)
{
    uint64_t count = counts.arrived - backlog->before.acknowledged;
    bool is_storing = counts.acknowledged >= backlog->before.arrived;
    bool is_slow = is_storing && count <= backlog->peak / MQTT_BACKLOG_PEAK_PARTS;

    backlog->peak = max_u64(backlog->peak, count);
    backlog->calm_rounds = count <= MQTT_BACKLOG_FEW ? backlog->calm_rounds + 1 : 0;
    backlog->slow_rounds = is_slow ? backlog->slow_rounds + 1 : 0;
    backlog->may_remain = !is_storing || (backlog->calm_rounds < MQTT_BACKLOG_CALM_ROUNDS &&
                                          backlog->slow_rounds < MQTT_BACKLOG_SLOW_ROUNDS &&
                                          now_ms < backlog->deadline_ms);
}

bool mqtt_backlog_tick(struct mqtt_backlog *backlog, struct mqtt_backlog_counts counts,
                       uint64_t now_ms)
{
    CHECK(counts.acknowledged <= counts.arrived);
    if (!backlog->may_remain || backlog->awaits_pong)
        return false;
    if (backlog->has_round)
        end_round(backlog, counts, now_ms);
    backlog->has_round = true;
    backlog->before = counts;
    backlog->awaits_pong = backlog->may_remain;
    return backlog->may_remain;
}
