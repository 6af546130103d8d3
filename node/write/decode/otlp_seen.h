/*
 * otlp_seen.h - finds the data points of one OTLP request that would overwrite each other.
 *
 * A series has neither the scope of its points nor most attributes of their resource, and a row has
 * only milliseconds. Different points can therefore become the same row, such as those of the
 * processes that a Collector watches on one host. A point that is merely repeated is no conflict.
 *
 * Memory   The caller's, and at most 1 MiB. A larger request is checked in parts of 49,152 points.
 * Thread   Any.
 */
#ifndef NODE_WRITE_DECODE_OTLP_SEEN_H
#define NODE_WRITE_DECODE_OTLP_SEEN_H

#include "node/write/decode/classic_point.h"

struct otlp_seen_slot {
    uint64_t row; /* A hash of the name, the labels and the time; 0: the slot is free. */
    uint64_t content;
};

struct otlp_seen {
    struct otlp_seen_slot *slots; /* Borrowed. */
    size_t capacity, count;
};

/** The bytes that the slots need for a message of this size. */
size_t otlp_seen_size(size_t message_size);
/** Begin without points. `slots` has the `size` that otlp_seen_size() gave. */
void otlp_seen_init(struct otlp_seen *seen, void *slots, size_t size);
/** A hash of the name and the labels of a point that has rows. */
uint64_t otlp_seen_series(const struct classic_point *point);
/** Remember a point and the hash of its `content`. Fails with ERR_INVALID if an earlier point has
 * the same rows and another content. */
MUST_CHECK enum err otlp_seen_add(struct otlp_seen *seen, uint64_t series, int64_t time_ns,
                                  uint64_t content);

#endif
