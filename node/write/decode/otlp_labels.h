/*
 * otlp_labels.h - turns the attributes of OpenTelemetry into labels, as Prometheus 3 does.
 *
 *     http.route = "/bake"         http_route="/bake"
 *     2nd = true                   key_2nd="true"
 *     a.b = "x", a_b = "y"         a_b="x;y"
 *     args = ["-v", 2]             args="[\"-v\",2]"
 *
 * Errors   ERR_INVALID, ERR_LIMIT; ERR_NO_MEMORY while a value that is no string is formatted.
 * Memory   The caller's. Attributes and labels borrow from the message.
 * Thread   Any.
 */
#ifndef NODE_WRITE_DECODE_OTLP_LABELS_H
#define NODE_WRITE_DECODE_OTLP_LABELS_H

#include "storage/base/err.h"
#include "storage/base/types.h"

enum {
    OTLP_ATTRIBUTES_MAX = 256, /* Twice what the SDKs allow by default. */
    OTLP_NESTING_MAX = 8,      /* Arrays and maps within each other. */
};

/** Each has its key as the name, and its encoded AnyValue as the value. */
struct otlp_attributes {
    uint32_t count;
    struct tag items[OTLP_ATTRIBUTES_MAX];
};

/** Labels with distinct names. They borrow from `text`, so a copy is valid while this is. */
struct otlp_labels {
    uint32_t count;
    size_t text_size;
    struct tag items[TAG_COUNT_MAX];
    char text[KEY_SIZE_MAX];
};

/** Collect the attributes of a message, which are its fields with this key. */
MUST_CHECK enum err otlp_labels_attributes(struct slice message, unsigned key,
                                           struct otlp_attributes *attributes);

/** Replace all labels with those of the attributes, whose order may change. */
MUST_CHECK enum err otlp_labels_convert(struct otlp_labels *labels,
                                        struct otlp_attributes *attributes);

/** Format an encoded AnyValue. The result borrows from it or from the labels. */
MUST_CHECK enum err otlp_labels_value(struct otlp_labels *labels, struct slice any,
                                      struct slice *ret_text);
/** Concatenate two texts around a separator. The result borrows from the labels. */
MUST_CHECK enum err otlp_labels_join(struct otlp_labels *labels, struct slice left, char separator,
                                     struct slice right, struct slice *ret_text);

/** Add a label unless one has its name. It stays borrowed. */
MUST_CHECK enum err otlp_labels_offer(struct otlp_labels *labels, struct tag label);
/** Make a name available. A label that has it becomes exported_NAME, as in a scrape: dropping it
 * would merge series that differ only in that label. */
MUST_CHECK enum err otlp_labels_reserve(struct otlp_labels *labels, struct slice name);
/** Add a label, after reserving its name unless that has the same value. It stays borrowed. */
MUST_CHECK enum err otlp_labels_impose(struct otlp_labels *labels, struct tag label);

#endif
