/*
 * otlp_streams.h - keeps different OTLP streams from writing to one series, across requests.
 *
 * OpenTelemetry tells streams apart by their resource, scope and start time, most of which a series
 * lacks. Two processes can therefore share a series, and their counters then seem to reset all the
 * time. A restart changes the stream too, and a retry repeats old points, so neither a new stream
 * nor an old point proves anything. These two patterns do:
 *
 *     overwriting     a point has the millisecond of a stream's latest point, but another content
 *     interleaving    A B A B A B A, where the times of A and B overlap
 *
 * One stream of each series is its *owner*, and all others are treated as one. The owner must
 * return three times, since an old process may send its last points after its successor has begun.
 * From then on, only the owner is admitted, until it has ended. A point that overwrites never is.
 *
 * Memory   The caller's, about 1 MiB; zeroed is empty. If there are more series than fit, they take
 *          turns. A process has many series, and one of them is enough to find it.
 * Thread   Any. A point is skipped instead of waiting for another thread.
 */
#ifndef NODE_WRITE_DECODE_OTLP_STREAMS_H
#define NODE_WRITE_DECODE_OTLP_STREAMS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    OTLP_STREAMS_BUCKETS = 2048,
    OTLP_STREAMS_WAYS = 7,         /* The keys of a bucket fit in one cache line. */
    OTLP_STREAMS_TURN_S = 15 * 60, /* For this long, a series keeps its place in a full bucket. */
};

struct otlp_streams_point {
    uint64_t series;          /* A hash of the database, the name and the labels. */
    uint32_t stream, content; /* Hashes. A retry has the same ones. */
    int64_t time_ms;          /* Positive. */
};

/** The times that a stream has covered. All members are 0 if it has no points. */
struct otlp_streams_span {
    int64_t first_ms, last_ms;
    uint32_t content; /* That of the point at `last_ms`. */
};

struct otlp_streams_series {
    struct otlp_streams_span own, others;
    uint32_t owner;
    uint8_t foreign_points; /* The points of others since the owner last advanced; it saturates. */
    uint8_t returns;        /* How often the owner has advanced after others did; it saturates. */
    bool is_interrupted;    /* Others have advanced since the owner last did. */
};

struct otlp_streams_bucket {
    _Alignas(64) atomic_bool is_locked;
    uint32_t keys[OTLP_STREAMS_WAYS];    /* Parts of the hashes of the series; 0: free. */
    uint32_t since_s[OTLP_STREAMS_WAYS]; /* When each took its place, or last had a conflict. */
    struct otlp_streams_series series[OTLP_STREAMS_WAYS];
};

struct otlp_streams {
    struct otlp_streams_bucket buckets[OTLP_STREAMS_BUCKETS];
};

/** Whether a point may be stored. `now_s` is from a monotonic clock. */
bool otlp_streams_admit(struct otlp_streams *streams, const struct otlp_streams_point *point,
                        uint32_t now_s);
/** Remember a point that was admitted, once it has passed the other checks too. A stream whose rows
 * are rejected must not come to own a series. */
void otlp_streams_add(struct otlp_streams *streams, const struct otlp_streams_point *point,
                      uint32_t now_s);

#endif
