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

static void add_own(struct otlp_streams_series *series, const struct otlp_streams_point *point)
{
    /* After a restart, a queue may deliver the old process's points between those of the new one.
     * They are all earlier than the new one's first. */
    bool has_returned = series->is_interrupted && series->others.first_ms <= point->time_ms;

    if (!advance(&series->own, point))
        return;
    series->foreign_points = 0;
    series->is_interrupted = false;
    if (has_returned) {
        if (series->returns < RETURNS_MIN)
            series->returns++;
    } else if (point->time_ms - series->others.last_ms > FORGET_MS) {
        series->others = (struct otlp_streams_span){0};
        series->returns = 0;
    }
}

/* Whether a point of another stream shows that the owner has ended. */
static bool succeeds(const struct otlp_streams_series *series,
                     const struct otlp_streams_point *point)
{
    bool have_all_ended = series->returns == RETURNS_MIN &&
                          point->time_ms - series->own.last_ms > FORGET_MS &&
                          point->time_ms - series->others.last_ms > FORGET_MS;

    if (have_all_ended)
        return true;
    return series->foreign_points + 1 >= ENDED_POINTS &&
           llabs(point->time_ms - series->own.last_ms) > ENDED_MS;
}

static void add_foreign(struct otlp_streams_series *series, const struct otlp_streams_point *point)
{
    if (succeeds(series, point)) {
        begin(series, point);
        return;
    }
    if (series->foreign_points < ENDED_POINTS)
        series->foreign_points++;
    if (point->time_ms >= series->own.first_ms && advance(&series->others, point))
        series->is_interrupted = true;
}

static bool admit(struct otlp_streams_series *series, const struct otlp_streams_point *point)
{
    if (overwrites(&series->own, point))
        return false;
    if (series->returns < RETURNS_MIN)
        return !overwrites(&series->others, point);
    if (point->stream == series->owner || succeeds(series, point))
        return true;
    add_foreign(series, point); /* The series stays shared for as long as others try. */
    return false;
}

/* ---- The table ----------------------------------------------------------------------------- */

static uint32_t key_of(const struct otlp_streams_point *point)
{
    return (uint32_t)(point->series >> 32) | 1;
}

/* The way that has the point's series, or else a free one, or else the oldest. */
static unsigned find_way(const struct otlp_streams_bucket *bucket,
                         const struct otlp_streams_point *point)
{
    unsigned oldest = 0;

    for (unsigned i = 0; i < OTLP_STREAMS_WAYS; i++) {
        if (bucket->keys[i] == key_of(point) || bucket->keys[i] == 0)
            return i;
        if (bucket->since_s[i] < bucket->since_s[oldest])
            oldest = i;
    }
    return oldest;
}

/* Returns NULL if another thread has the point's bucket. */
static struct otlp_streams_bucket *try_lock(struct otlp_streams *streams,
                                            const struct otlp_streams_point *point)
{
    struct otlp_streams_bucket *bucket = &streams->buckets[point->series % OTLP_STREAMS_BUCKETS];

    /* Pairs with the release in unlock(). */
    return atomic_exchange_explicit(&bucket->is_locked, true, memory_order_acquire) ? NULL : bucket;
}

static void unlock(struct otlp_streams_bucket *bucket)
{
    /* Pairs with the acquire in try_lock(). */
    atomic_store_explicit(&bucket->is_locked, false, memory_order_release);
}

bool otlp_streams_admit(struct otlp_streams *streams, const struct otlp_streams_point *point,
                        uint32_t now_s)
{
    struct otlp_streams_bucket *bucket = try_lock(streams, point);
    bool is_admitted;
    unsigned way;

    if (bucket == NULL)
        return true;
    way = find_way(bucket, point);
    is_admitted = bucket->keys[way] != key_of(point) || admit(&bucket->series[way], point);
    if (!is_admitted)
        bucket->since_s[way] = now_s;
    unlock(bucket);
    return is_admitted;
}

/* Senders repeat their series in a cycle. If each new series evicted an old one, a table that is
 * too small would never see any series twice. */
void otlp_streams_add(struct otlp_streams *streams, const struct otlp_streams_point *point,
                      uint32_t now_s)
{
    struct otlp_streams_bucket *bucket = try_lock(streams, point);
    struct otlp_streams_series *series;
    unsigned way;

    if (bucket == NULL)
        return;
    way = find_way(bucket, point);
    series = &bucket->series[way];
    if (bucket->keys[way] == key_of(point)) {
        (point->stream == series->owner ? add_own : add_foreign)(series, point);
    } else if (bucket->keys[way] == 0 || now_s > bucket->since_s[way] + OTLP_STREAMS_TURN_S) {
        bucket->keys[way] = key_of(point);
        bucket->since_s[way] = now_s;
        begin(series, point);
    }
    unlock(bucket);
}
