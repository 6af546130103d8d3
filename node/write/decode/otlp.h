/*
 * otlp.h - walks through an OTLP metrics request, and yields one classic point at a time.
 *
 *     request -> resources -> scopes -> metrics -> data points
 *
 * Every point gets the labels `job` and `instance` of its resource, and the resource's promoted
 * attributes. A scope gives labels only if otel.scope.name or otel.scope.version is promoted.
 * Deltas keep their values, and get temporality="delta".
 *
 * After its points, a resource yields `target_info` with its other attributes. A join must find it
 * wherever it finds a point, and a batch may span days. It therefore gets the first and the last
 * time of each minute that has points.
 *
 * Errors   otlp_check() covers the structure down to the data points. After that, an error concerns
 *          only one point. A bad metric or resource gives the same error for each of its points.
 * Memory   The caller's. A copy of the position continues independently, for as long as the
 *          original stays unchanged.
 * Thread   Any.
 */
#ifndef NODE_WRITE_DECODE_OTLP_H
#define NODE_WRITE_DECODE_OTLP_H

#include "node/write/decode/otlp_labels.h"
#include "node/write/decode/otlp_point.h"
#include "node/write/decode/otlp_streams.h"

/** What a step has read. */
enum otlp_item { OTLP_NOTHING, OTLP_DATA_POINT, OTLP_TARGET_INFO };

/* The minutes that a resource collects before it yields target_info for them. */
enum { OTLP_MINUTES_MAX = 64 };

struct otlp_minute {
    int64_t first_ns, last_ns; /* The times of points. */
};

struct otlp {
    struct reader resources, scopes, metrics, points; /* What is left at each level. */
    /* Borrowed: the settings otlp.promote and prometheus.histogram_ranges. */
    const char *promote, *ranges;
    struct {
        struct slice message;
        uint64_t hash; /* That of its attributes, in any order. */
        struct err_note error;
        struct tag identity[2];    /* `job` and `instance`. An empty value is absent. */
        struct otlp_labels labels; /* The promoted attributes. */
    } resource;
    struct {
        struct otlp_minute minutes[OTLP_MINUTES_MAX];
        uint32_t count;
        bool is_due;   /* All minutes are yielded before the next point. */
        bool is_empty; /* The resource gets no further target_info. */
    } info;
    uint64_t scope_hash; /* That of the scope's name and version. */
    struct tag scope[2]; /* Those two as labels. The value is empty unless it is promoted. */
    struct {
        uint64_t hash; /* That of its resource, its scope, and its name as it was sent. */
        enum otlp_type type;
        bool is_delta;
        struct err_note error;
        struct slice name; /* The name as it was sent, if there is an error. */
        char buffer[NAME_SIZE_MAX];
    } metric;
    int64_t time_ns;   /* That of the current data point; -1: there is none, or it was rejected. */
    uint64_t content;  /* A hash of the current data point and its resource, as they were sent. */
    uint64_t start_ns; /* The start time of the current data point; 0: it has none. */
};

/** Check the structure of an ExportMetricsServiceRequest. Fails with ERR_INVALID. */
MUST_CHECK enum err otlp_check(struct slice message);
/** Go to the start of a message that was checked. The arguments stay borrowed. */
void otlp_init(struct otlp *otlp, struct slice message, const char *promote, const char *ranges);

/**
 * Take one step, so that the caller can bound its work even in a message without points.
 *
 * work     Grows by the number of bytes that were decoded.
 * Errors   ERR_END; ERR_NO_MEMORY; ERR_INVALID and ERR_LIMIT: the item is bad, and only the name
 *          of the point is set.
 */
MUST_CHECK enum err otlp_next(struct otlp *otlp, struct classic_point *point, enum otlp_item *item,
                              uint64_t *work);

/** Describe the data point that was just read, whose `series` has this hash. */
struct otlp_streams_point otlp_describe(const struct otlp *otlp, const struct classic_point *point,
                                        uint64_t series);

/** The current point was rejected, perhaps for its time, which target_info must then not get. */
static inline void otlp_forget_point(struct otlp *otlp)
{
    otlp->time_ns = -1;
}

#endif
