/*
 * payload_layout.h - what the general decoder has made of a message, in a form that applies to
 * other messages which differ from it only in their scalars.
 *
 *     {"id":"a7","env":{"temp":21.5},"on":true,"ts":1769860800123}
 *            ^^                ^^^^       ^^^^      ^^^^^^^^^^^^^      slots; the rest is literal
 *            tag id            env_temp   on        timestamp
 *
 * A layout decides nothing. It records where the general decoder has put each scalar, and exists
 * only if that decoder says that names alone have decided it (enum payload_form). Whatever depends
 * on a value goes through the decoder's own functions for each message: timestamps, the rule's
 * `types`, and tag values. If one of them has another outcome, the layout does not apply.
 *
 * COVERS   A bare value, or a JSON object without escapes that gives one row and leaves nothing
 *          out. A slot keeps its kind: a number, a boolean, or a string that is not empty.
 * Memory   A layout is one block without inner pointers, so equal layouts have equal bytes. It
 *          borrows its rule.
 * Thread   That of the `struct payload`.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_LAYOUT_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_LAYOUT_H

#include "client/common/payload/payload_build.h"

enum {
    PAYLOAD_LAYOUT_MESSAGE_MAX = 4096, /* In bytes. */
    PAYLOAD_LAYOUT_NODES_MAX = 128,    /* Scalars, objects and arrays. */
    PAYLOAD_LAYOUT_SIZE_MAX = 12 * 1024,
};

struct payload_layout;

/** Whether the message that was just decoded may have a layout. This is cheap. */
bool payload_layout_is_possible(const struct payload *payload);

/**
 * Write the layout of such a message, before payload_doubt_rows() has seen it.
 *
 * layout   PAYLOAD_LAYOUT_SIZE_MAX bytes, aligned like a pointer.
 * Returns  Its size in bytes. 0: the message has none.
 */
size_t payload_layout_write(const struct payload *payload, struct payload_layout *layout);

/**
 * Build the row and the result of payload->message, after payload_build_reset(). The caller still
 * has to call payload_doubt_rows(). The row borrows from `layout` and `series`.
 *
 * rules, series  Those of the message that the layout is from, which had the same topic.
 * Returns        False if the layout does not apply. Then `payload` is reset.
 */
bool payload_layout_apply(struct payload *payload, const struct payload_layout *layout,
                          const struct payload_rules *rules, const struct payload_series *series);

/* ---- Plain messages ------------------------------------------------------------------------ */

/** What holds for all rows of a plain layout. */
struct payload_plain {
    const struct payload_rule *rule;
    bool has_time;   /* As payload_row_has_time() says. */
    bool keeps_ties; /* As in struct payload_result. */
};

/** Whether a layout is *plain*: it has only numbers, booleans and perhaps a timestamp in digits,
 * and the topic alone gives its rule and its series. */
bool payload_layout_is_plain(const struct payload_layout *layout, struct payload_plain *ret_plain);

/** Set the fields and the time of the row that payload_decode() would find in a message with a
 * plain layout. False: the layout does not apply, or the decoder may have more to say, such as a
 * doubt about a long number or about a time that is not current. */
bool payload_layout_read_plain(const struct payload_layout *layout, struct slice bytes,
                               int64_t arrival_ns, struct line *row);

#endif
