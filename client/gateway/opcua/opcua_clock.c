#include "client/gateway/opcua/opcua_clock.h"

#include <stdlib.h>

#include "storage/base/integers.h"

#define NS_PER_TICK 100
#define YEAR        (UA_DATETIME_SEC * 366 * 86400)
#define STAMP_MAX   (8000 * YEAR) /* Later ones stand for "never", and would overflow. */
#define AHEAD_MAX   (60 * UA_DATETIME_SEC)
#define QUEUED_MAX  (120 * UA_DATETIME_SEC)
/* Two timestamps that are this close come from one clock, or might as well. */
#define SAME_NS (100 * NS_PER_MS)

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

/* ---- The time of a sample ------------------------------------------------------------------ */

/* A sample, compared with the last one. Its times are the site's, or 0 if they are useless. */
struct timing {
    int64_t source_ns, server_ns;
    int64_t seen_ns;  /* The server got it no earlier than this. */
    int64_t slack_ns; /* How much earlier a timely sample may have been measured. */
    bool is_change;   /* Its value is new, so its timestamps should be too. */
    bool is_older;    /* A Read has overtaken it, or the server's clock has been set back. */
    bool is_stuck;    /* Its source timestamp should have advanced, but has not. */
};

static struct timing compare(const struct opcua_clock *clock, const struct opcua_stamps *last,
                             const UA_DataValue *sample, const struct opcua_arrival *arrival)
{
    UA_DateTime source = sample->sourceTimestamp, server = sample->serverTimestamp;
    bool has_same_code = sample->status >> 16 == last->status >> 16;
    struct timing timing = {.source_ns = opcua_clock_to_site(clock, source, arrival->now_ns),
                            .server_ns = opcua_clock_to_site(clock, server, arrival->now_ns),
                            .slack_ns = OPCUA_LATE_NS + arrival->sampling_ns,
                            .is_change = !arrival->is_first && has_same_code &&
                                         !UA_StatusCode_isBad(sample->status)};

    timing.seen_ns = max_i64(timing.server_ns, arrival->after_ns);
    timing.is_older =
        has_same_code && last->clock != OPCUA_TIME_ARRIVAL && source <= last->source &&
        server <= last->server &&
        (is_set(server) ? server < last->server : is_set(source) && source < last->source);
    timing.is_stuck =
        is_set(source) && (source == last->source || (source < last->source && !timing.is_older));
    return timing;
}

/* By how many seconds a source timestamp is off, or 0 if that is too little to tell. */
static int64_t error_of(const struct opcua_clock *clock, UA_DateTime source,
                        const struct timing *timing, const struct opcua_arrival *arrival)
{
    UA_DateTime error =
        source -
        opcua_clock_to_server(clock, timing->seen_ns != 0 ? timing->seen_ns : arrival->now_ns);

    return llabs(error) > DRIFT_S * UA_DATETIME_SEC + arrival->sampling_ns / NS_PER_TICK
               ? error / UA_DATETIME_SEC
               : 0;
}

/* Learn from a live change whether the variable's clock is right. */
static void check(const struct opcua_clock *clock, struct opcua_stamps *last, UA_DateTime source,
                  const struct timing *timing, const struct opcua_arrival *arrival)
{
    int64_t other_ns = timing->server_ns != 0 ? timing->server_ns : arrival->after_ns;
    bool is_same = llabs(timing->source_ns - other_ns) <= SAME_NS + arrival->sampling_ns;
    bool is_late = timing->source_ns < timing->seen_ns - timing->slack_ns;

    if (last->clock == OPCUA_TIME_SOURCE && is_set(source)) {
        if (timing->source_ns == 0 || (timing->is_stuck && !is_same) ||
            (is_late && (!last->is_proven || timing->source_ns < last->repeated_ns)))
            last->clock = OPCUA_TIME_SERVER;
        else if (!is_late && !timing->is_stuck && timing->seen_ns != 0)
            last->is_proven = true;
    }
    if (last->clock == OPCUA_TIME_SERVER && timing->server_ns != 0 &&
        timing->server_ns < arrival->after_ns - timing->slack_ns)
        last->clock = OPCUA_TIME_ARRIVAL;
    last->error_s = is_set(source) && (last->clock != OPCUA_TIME_SOURCE || is_late)
                        ? error_of(clock, source, timing, arrival)
                        : 0;
}

/* With `time: source`, the clock may be late or coarse, but must not stand still. */
static void check_source(const struct opcua_clock *clock, struct opcua_stamps *last,
                         UA_DateTime source, const struct timing *timing,
                         const struct opcua_arrival *arrival)
{
    if (!is_set(source) || source != last->source)
        last->error_s = 0;
    else if (arrival->now_ns - last->advanced_ns > DRIFT_S * NS_PER_S)
        last->error_s = error_of(clock, source, timing, arrival);
}

/* The time by the variable's clock, or by the next one that is of use. */
static int64_t choose(const struct opcua_stamps *last, const UA_DataValue *sample,
                      const struct timing *timing, const struct opcua_arrival *arrival)
{
    int64_t floor_ns = max_i64(last->time_ns, last->repeated_ns);
    /* A failure or a recovery must not be hidden among the older rows. */
    int64_t oldest_ns = timing->is_change ? 1 : max_i64(1, floor_ns - timing->slack_ns);
    int64_t recent_ns =
        (arrival->after_ns != 0 ? arrival->after_ns : arrival->now_ns) - TOLERANCE_S * NS_PER_S;

    if (last->clock == OPCUA_TIME_SOURCE && timing->source_ns >= oldest_ns) {
        if (!timing->is_stuck)
            return timing->source_ns;
        if (timing->is_change && arrival->setting == OPCUA_TIME_SOURCE)
            return sample->sourceTimestamp == last->source ? max_i64(floor_ns, last->taken_ns) + 1
                                                           : timing->source_ns;
    }
    if (last->clock != OPCUA_TIME_ARRIVAL && timing->server_ns >= oldest_ns &&
        (sample->serverTimestamp != last->server || timing->server_ns >= recent_ns))
        return timing->server_ns;
    return arrival->now_ns;
}

static int64_t keep_order(const struct opcua_stamps *last, int64_t time_ns,
                          const struct timing *timing, const struct opcua_arrival *arrival)
{
    int64_t floor_ns = max_i64(last->time_ns, last->repeated_ns);

    if (time_ns > floor_ns)
        return time_ns;
    if (time_ns == last->time_ns || (!timing->is_older && floor_ns - time_ns <= timing->slack_ns))
        return floor_ns + 1;
    return time_ns +
           (time_ns <= last->repeated_ns && time_ns % max_i64(arrival->repeat_ns, 1) == 0);
}

static int64_t note(struct opcua_stamps *last, const UA_DataValue *sample, int64_t time_ns,
                    int64_t now_ns)
{
    last->time_ns = time_ns;
    last->status = sample->status;
    if (is_set(sample->sourceTimestamp) && sample->sourceTimestamp != last->source) {
        last->source = sample->sourceTimestamp;
        last->advanced_ns = now_ns;
    }
    if (is_set(sample->serverTimestamp))
        last->server = sample->serverTimestamp;
    return time_ns;
}

int64_t opcua_clock_stamp(const struct opcua_clock *clock, struct opcua_stamps *last,
                          const UA_DataValue *sample, const struct opcua_arrival *arrival)
{
    struct timing timing = compare(clock, last, sample, arrival);
    int64_t time_ns;

    if (arrival->setting != OPCUA_TIME_CHECKED)
        last->clock = arrival->setting;
    else if (timing.is_change)
        check(clock, last, sample->sourceTimestamp, &timing, arrival);
    if (arrival->setting == OPCUA_TIME_SOURCE && timing.is_change)
        check_source(clock, last, sample->sourceTimestamp, &timing, arrival);
    time_ns = choose(last, sample, &timing, arrival);
    if (timing.is_change) {
        int64_t lag_ns = timing.seen_ns - time_ns - arrival->sampling_ns;

        if (arrival->setting != OPCUA_TIME_SOURCE)
            lag_ns = min_i64(lag_ns, OPCUA_LATE_NS);
        last->lag_ns = max_i64(lag_ns, last->lag_ns - last->lag_ns / 8);
    }
    return note(last, sample, keep_order(last, time_ns, &timing, arrival), arrival->now_ns);
}

/* Whether a new value has a source timestamp that it cannot have after the last stored row. */
static bool contradicts(const struct opcua_stamps *last, const UA_DataValue *sample,
                        const struct timing *timing, const struct opcua_arrival *arrival)
{
    /* Samples that came too late for a repeat follow it by nanoseconds. */
    bool is_repeat = arrival->repeat_ns > 0 && last->taken_ns % arrival->repeat_ns < NS_PER_MS;

    if (sample->status >> 16 != last->status >> 16 || UA_StatusCode_isBad(sample->status) ||
        timing->source_ns == 0 || timing->source_ns > last->taken_ns)
        return false;
    if (is_repeat)
        return timing->source_ns < last->taken_ns - timing->slack_ns;
    return llabs(timing->source_ns - timing->server_ns) > SAME_NS + arrival->sampling_ns;
}

int64_t opcua_clock_resume(const struct opcua_clock *clock, struct opcua_stamps *last,
                           const UA_DataValue *sample, const struct opcua_arrival *arrival,
                           bool is_same)
{
    struct timing timing = compare(clock, last, sample, arrival);
    int64_t time_ns;

    if (arrival->setting != OPCUA_TIME_CHECKED)
        last->clock = arrival->setting;
    if (!is_same && last->clock == OPCUA_TIME_SOURCE &&
        contradicts(last, sample, &timing, arrival)) {
        last->error_s = error_of(clock, sample->sourceTimestamp, &timing, arrival);
        if (arrival->setting == OPCUA_TIME_CHECKED)
            last->clock = OPCUA_TIME_SERVER;
    }
    if (last->clock == OPCUA_TIME_SOURCE && timing.source_ns != 0 &&
        (is_same || arrival->setting == OPCUA_TIME_SOURCE))
        time_ns = timing.source_ns;
    else {
        last->time_ns = last->taken_ns;
        time_ns = choose(last, sample, &timing, arrival);
    }
    if (arrival->repeat_ns > 0 && last->taken_ns % arrival->repeat_ns == 0)
        last->repeated_ns = last->taken_ns;
    return note(last, sample, max_i64(time_ns, last->taken_ns + !is_same), arrival->now_ns);
}
