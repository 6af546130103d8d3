#include "node/write/decode/otlp_streams.h"

#include <stdlib.h>

enum {
    RETURNS_MIN = 3,
    /* The owner has ended if others send this many points, and are this far from its last one. */
    ENDED_POINTS = 4,
    ENDED_MS = 5 * 60 * 1000,
    FORGET_MS = 2 * 3600 * 1000, /* Then others no longer count. Some sensors report hourly. */
};

/* ---- One series ---------------------------------------------------------------------------- */

static void begin(struct otlp_streams_series *series, const struct otlp_streams_point *point)
{
    *series = (struct otlp_streams_series){.own = {point->time_ms, point->time_ms, point->content},
                                           .owner = point->stream};
}

static bool overwrites(const struct otlp_streams_span *span, const struct otlp_streams_point *point)
{
    return point->time_ms == span->last_ms && point->content != span->content;
}

/* Returns false for a point that is late or repeated. */
static bool advance(struct otlp_streams_span *span, const struct otlp_streams_point *point)
{
    if (point->time_ms <= span->last_ms)
        return false;
    if (span->first_ms == 0)
        span->first_ms = point->time_ms;
    span->last_ms = point->time_ms;
    span->content = point->content;
    return true;
}

static bool add_own(struct otlp_streams_series *series, const struct otlp_streams_point *point)
{
    /* After a restart, a queue may deliver the old process's points between those of the new one.
     * They are all earlier than the new one's first. */
    bool has_returned = series->is_interrupted && series->others.first_ms <= point->time_ms;

    if (!advance(&series->own, point))
        return false;
    series->foreign_points = 0;
    series->is_interrupted = false;
    if (has_returned) {
        if (series->returns < RETURNS_MIN)
            series->returns++;
    } else if (point->time_ms - series->others.last_ms > FORGET_MS) {
        series->others = (struct otlp_streams_span){0};
        series->returns = 0;
    }
    return has_returned && series->returns == RETURNS_MIN;
}

static void add_foreign(struct otlp_streams_series *series, const struct otlp_streams_point *point)
{
    if (series->foreign_points < ENDED_POINTS)
        series->foreign_points++;
    if (series->foreign_points == ENDED_POINTS &&
        llabs(point->time_ms - series->own.last_ms) > ENDED_MS)
        begin(series, point);
    else if (point->time_ms >= series->own.first_ms && advance(&series->others, point))
        series->is_interrupted = true;
}

static bool add(struct otlp_streams_series *series, const struct otlp_streams_point *point)
{
    bool is_conflict = overwrites(&series->own, point) || overwrites(&series->others, point);

    if (point->stream == series->owner)
        return add_own(series, point) || is_conflict;
    add_foreign(series, point);
    return is_conflict;
}

/* ---- The table ----------------------------------------------------------------------------- */

/* Senders repeat their series in a cycle. If each new series evicted an old one, a table that is
 * too small would never see any series twice. */
static bool add_to_bucket(struct otlp_streams_bucket *bucket,
                          const struct otlp_streams_point *point, uint32_t now_s)
{
    uint32_t key = (uint32_t)(point->series >> 32) | 1;
    unsigned oldest = 0;

    for (unsigned i = 0; i < OTLP_STREAMS_WAYS; i++) {
        if (bucket->keys[i] == key) {
            bool is_conflict = add(&bucket->series[i], point);

            if (is_conflict)
                bucket->since_s[i] = now_s;
            return is_conflict;
        }
        if (bucket->keys[i] == 0 || bucket->since_s[i] < bucket->since_s[oldest])
            oldest = i;
        if (bucket->keys[i] == 0)
            break;
    }
    if (bucket->keys[oldest] == 0 || now_s > bucket->since_s[oldest] + OTLP_STREAMS_TURN_S) {
        bucket->keys[oldest] = key;
        bucket->since_s[oldest] = now_s;
        begin(&bucket->series[oldest], point);
    }
    return false;
}

bool otlp_streams_add(struct otlp_streams *streams, const struct otlp_streams_point *point,
                      uint32_t now_s)
{
    struct otlp_streams_bucket *bucket = &streams->buckets[point->series % OTLP_STREAMS_BUCKETS];
    bool is_conflict;

    /* Pairs with the release below. */
    if (atomic_exchange_explicit(&bucket->is_locked, true, memory_order_acquire))
        return false;
    is_conflict = add_to_bucket(bucket, point, now_s);
    /* Pairs with the acquire above. */
    atomic_store_explicit(&bucket->is_locked, false, memory_order_release);
    return is_conflict;
}
