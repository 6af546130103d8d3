/*
 * figure.h - shows the members of a structure as JSON and as metrics, and reads them from JSON.
 *
 * A table has a row for each member, and ends with {0}. The compiler checks the member and finds
 * its type, and the same row writes and reads a key, so no name is spelled twice.
 *
 *     {FIGURE(struct queue, name), "name", .label = "queue"},
 *     {FIGURE(struct queue, sent), "sent", "millrace_queue_sent_total", "Messages that were sent"},
 *
 *     {"name": "a", "sent": 7}             millrace_queue_sent_total{queue="a"} 7
 *
 * TEXTS    A text is an array of char, or a `const char *` that is not NULL. It need not be UTF-8.
 *          As a metric, it is 1 unless it is empty.
 * METRICS  One whose name ends with "_total" is a counter, and any other is a gauge.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_MONITORING_FIGURE_H
#define CLIENT_COMMON_MONITORING_FIGURE_H

#include <jansson.h>

#include "storage/base/bytes.h"

/** An int64_t with this value is null in JSON, and has no sample. */
#define FIGURE_UNKNOWN INT64_MIN

enum figure_type {
    FIGURE_END,
    FIGURE_FLAG,
    FIGURE_U32,
    FIGURE_U64,
    FIGURE_I64,
    FIGURE_REAL,
    FIGURE_TEXT,
    FIGURE_TEXT_POINTER,
};

struct figure {
    size_t offset, size;
    enum figure_type type;
    const char *key;           /* NULL: it is not in the JSON. */
    const char *metric, *help; /* NULL: it is no metric. */
    const char *label;         /* Unless NULL, the member is this label of the table's metrics. */
};

/* clang-format off */
#define FIGURE(record, member)                                                  \
    .offset = offsetof(record, member), .size = sizeof(((record *)0)->member),  \
    .type = _Generic(((record *)0)->member,                                     \
                     bool: FIGURE_FLAG,                                         \
                     uint32_t: FIGURE_U32,                                      \
                     uint64_t: FIGURE_U64,                                      \
                     int64_t: FIGURE_I64,                                       \
                     double: FIGURE_REAL,                                       \
                     char *: FIGURE_TEXT,                                       \
                     const char *: FIGURE_TEXT_POINTER)
/* clang-format on */

/** An array of structures, borrowed. */
struct figure_list {
    const void *records;
    size_t count, size;
    bool (*is_shown)(const void *record); /* NULL: all are. */
};

#define FIGURE_LIST(array, length) \
    ((struct figure_list){.records = (array), .count = (length), .size = sizeof *(array)})

/** Make an object, or an array of objects. The caller owns it. NULL: no memory. */
json_t *figure_json(const struct figure *table, const void *record);
json_t *figure_list_json(const struct figure *table, struct figure_list list);

/** Read an untrusted object, which may be NULL. A key that is missing or has another type reads as
 * 0, false or "". A number or a text that is too large is cut. Each row of the table must have a
 * key, and be a flag, an unsigned number or an array of char. */
void figure_read(const struct figure *table, const json_t *object, void *ret_record);

/** Append the metrics in the text format of Prometheus. If `record` is NULL, they have no
 * samples. */
void figure_metrics(const struct figure *table, const void *record, struct bytes *out);
void figure_list_metrics(const struct figure *table, struct figure_list list, struct bytes *out);

/** Give `value` to an object. Without memory, the object lacks it. */
static inline void figure_set(json_t *object, const char *key, json_t *value)
{
    (void)json_object_set_new(object, key, value);
}

#endif
