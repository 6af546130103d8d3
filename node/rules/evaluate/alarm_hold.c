#include "node/rules/evaluate/alarm_hold.h"

#include <string.h>

#include "storage/base/check.h"
#include "storage/base/integers.h"

/* Requests within one step have the same end, and so share a mark. */
static uint64_t end_of_hold(uint64_t now_ms)
{
    return (now_ms / ALARM_HOLD_STEP_MS + ALARM_HOLD_MARKS_MAX) * ALARM_HOLD_STEP_MS;
}

uint64_t alarm_hold_until(const struct alarm_hold *hold, int64_t fired_ms, uint64_t now_ms)
{
    if (fired_ms <= alarm_hold_released(hold, now_ms))
        return 0;
    for (uint32_t i = 0; i < hold->count; i++) {
        if (fired_ms <= hold->marks[i].fired_ms)
            return hold->marks[i].until_ms;
    }
    return end_of_hold(now_ms);
}

int64_t alarm_hold_released(const struct alarm_hold *hold, uint64_t now_ms)
{
    int64_t released_ms = hold->released_ms;

    for (uint32_t i = 0; i < hold->count && hold->marks[i].until_ms <= now_ms; i++)
        released_ms = max_i64(released_ms, hold->marks[i].fired_ms);
    return released_ms;
}

void alarm_hold_begin(struct alarm_hold *hold, int64_t known_ms)
{
    hold->begun_ms = known_ms;
}

/* The marks that remain end in different steps, the last of which may be that of the new one. */
void alarm_hold_finish(struct alarm_hold *hold, uint64_t now_ms)
{
    hold->released_ms = alarm_hold_released(hold, now_ms);
    while (hold->count > 0 && hold->marks[0].until_ms <= now_ms)
        memmove(hold->marks, hold->marks + 1, --hold->count * sizeof *hold->marks);
    hold->sent = (struct alarm_hold_mark){hold->begun_ms, end_of_hold(now_ms)};
}

void alarm_hold_accept(struct alarm_hold *hold)
{
    if (hold->sent.fired_ms == 0)
        return;
    if (hold->count == 0 || hold->marks[hold->count - 1].until_ms < hold->sent.until_ms)
        hold->count++;
    CHECK(hold->count <= ALARM_HOLD_MARKS_MAX);
    hold->marks[hold->count - 1] = hold->sent;
    hold->sent.fired_ms = 0;
}

void alarm_hold_fail(struct alarm_hold *hold)
{
    hold->begun_ms = hold->sent.fired_ms = 0;
}

void alarm_hold_restart(struct alarm_hold *hold, uint64_t now_ms)
{
    *hold = (struct alarm_hold){.released_ms = alarm_hold_released(hold, now_ms)};
}

void alarm_hold_rewind(struct alarm_hold *hold, int64_t known_ms)
{
    int64_t before_ms = max_i64(known_ms - 1, 0);

    hold->begun_ms = min_i64(hold->begun_ms, before_ms);
    hold->sent.fired_ms = min_i64(hold->sent.fired_ms, before_ms);
    hold->released_ms = min_i64(hold->released_ms, before_ms);
    for (uint32_t i = 0; i < hold->count; i++)
        hold->marks[i].fired_ms = min_i64(hold->marks[i].fired_ms, before_ms);
}
