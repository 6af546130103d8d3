#include "client/gateway/opcua/opcua_clock.h"

#include <stdlib.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"

#define NS_PER_TICK 100
#define YEAR        (UA_DATETIME_SEC * 366 * 86400)
#define STAMP_MAX   (8000 * YEAR) /* Later ones stand for "never", and would overflow. */
#define AHEAD_MAX   (60 * UA_DATETIME_SEC)
#define QUEUED_MAX  (120 * UA_DATETIME_SEC)

enum { TOLERANCE_S = 5, DRIFT_S = 2, ROUND_TRIP_MAX_S = 2 };

static UA_DateTime ticks_of(int64_t time_ns)
{
    return time_ns / NS_PER_TICK + UA_DATETIME_UNIX_EPOCH;
}

static bool is_set(UA_DateTime stamp)
{
    return stamp > 0 && stamp < STAMP_MAX && stamp != UA_DATETIME_UNIX_EPOCH;
}

void opcua_clock_observe(struct opcua_clock *clock, UA_DateTime stamp, int64_t sent_ns,
                         int64_t received_ns)
{
    int64_t allowed = (clock->offset_s == 0 ? TOLERANCE_S : DRIFT_S) * UA_DATETIME_SEC;
    int64_t offset = clock->offset_s * UA_DATETIME_SEC, low, high;

    /* A slow response, as after this process was frozen, says little about the clock. */
    if (!is_set(stamp) || llabs(received_ns - sent_ns) > ROUND_TRIP_MAX_S * NS_PER_S)
        return;
    low = stamp - ticks_of(received_ns);
    high = stamp - ticks_of(sent_ns);
    if (low - offset <= allowed && offset - high <= allowed)
        return;
    clock->previous_s = clock->offset_s;
    /* The server stamps a response when it sends it, so the lower bound is the closer one. */
    clock->offset_s = llabs(low) <= TOLERANCE_S * UA_DATETIME_SEC
                          ? 0
                          : floor_divide(low + UA_DATETIME_SEC / 2, UA_DATETIME_SEC);
}

int64_t opcua_clock_to_site(const struct opcua_clock *clock, UA_DateTime stamp, int64_t now_ns)
{
    UA_DateTime now = ticks_of(now_ns), time, before;

    if (!is_set(stamp))
        return 0;
    time = stamp - clock->offset_s * UA_DATETIME_SEC;
    before = stamp - clock->previous_s * UA_DATETIME_SEC;
    if (llabs(time - before) > 2 * QUEUED_MAX && llabs(now - before) < QUEUED_MAX)
        time = before;
    if (time < UA_DATETIME_UNIX_EPOCH + YEAR || time > now + AHEAD_MAX)
        return 0;
    return (time - UA_DATETIME_UNIX_EPOCH) * NS_PER_TICK;
}

UA_DateTime opcua_clock_to_server(const struct opcua_clock *clock, int64_t time_ns)
{
    return ticks_of(time_ns) + clock->offset_s * UA_DATETIME_SEC;
}

int64_t opcua_clock_stamp(const struct opcua_clock *clock, struct opcua_stamps *last,
                          const UA_DataValue *sample, bool is_first, int64_t now_ns)
{
    bool is_bad = UA_StatusCode_isBad(sample->status);
    bool may_recur = is_first && !last->is_stuck && is_bad == last->is_bad;
    bool is_stuck = sample->sourceTimestamp == last->source && !may_recur;
    int64_t floor_ns = is_bad != last->is_bad ? last->time_ns : 0;
    int64_t time_ns = is_stuck ? 0 : opcua_clock_to_site(clock, sample->sourceTimestamp, now_ns);

    if (time_ns <= floor_ns && (sample->serverTimestamp != last->server || may_recur))
        time_ns = opcua_clock_to_site(clock, sample->serverTimestamp, now_ns);
    /* The samples of one message arrive together, but each needs a time of its own. */
    if (time_ns <= floor_ns || (time_ns == last->time_ns && !may_recur))
        time_ns = max_i64(now_ns, min_i64(last->time_ns + 1, now_ns + AHEAD_MAX * NS_PER_TICK));
    *last = (struct opcua_stamps){sample->sourceTimestamp, sample->serverTimestamp, time_ns, is_bad,
                                  is_stuck};
    return time_ns;
}
