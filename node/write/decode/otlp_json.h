/*
 * otlp_json.h - transcodes an OTLP metrics request from JSON to protobuf.
 *
 * Both encodings thus share one mapping to series. A table has the name, number and kind of each
 * field that otlp.h reads. Other members are skipped, as the specification demands, and so is null.
 * Numbers may be in quotes. Names may also be in snake_case, which would otherwise look like an
 * empty request and lose its points unnoticed. So would a misspelled name, which is noted.
 *
 * The text is read in steps and without a tree, so that a large one neither blocks its worker nor
 * needs memory for each value.
 *
 * Memory   The caller's. A byte of text gives at most OTLP_JSON_GROWTH bytes of protobuf.
 * Thread   Any.
 */
#ifndef NODE_WRITE_DECODE_OTLP_JSON_H
#define NODE_WRITE_DECODE_OTLP_JSON_H

#include "storage/base/bytes.h"
#include "storage/text/json_text.h"

enum { OTLP_JSON_DEPTH_MAX = 32, OTLP_JSON_GROWTH = 5 };

struct otlp_json_field;

/** An object that has begun. */
struct otlp_json_object {
    const struct otlp_json_field *fields;
    const struct otlp_json_field *list; /* The member whose array has begun, or NULL. */
    size_t start;                       /* Where its fields begin in the output. */
    bool is_first, is_first_element;    /* As for json_text_member() and json_text_element(). */
};

struct otlp_json {
    struct json_text text;
    char *scratch;
    uint64_t moved; /* The bytes of output that had to be moved, which count as work. */
    uint32_t depth;
    /* An unknown member that had data points, or was all that the request had; ERR_OK: none. */
    struct err_note ignored;
    struct otlp_json_object objects[OTLP_JSON_DEPTH_MAX];
};

/** Begin. `scratch` needs as many bytes as the text, or none if that has no backslash. Both stay
 * borrowed. */
void otlp_json_init(struct otlp_json *json, struct slice text, char *scratch);

/** Transcode about `size` more bytes, and append to `out`, which is the same in each call. Returns
 * ERR_END when the request is complete. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err otlp_json_step(struct otlp_json *json, size_t size, struct bytes *out);

#endif
