/*
 * payload_reading.h - stores a named value of a JSON message at its own time and in its own series.
 *
 * A part of a message inherits the series and the time of a row, its `parent`:
 *
 *     payload_reading_enter(parent) --> payload_reading_tag() ... --> payload_reading_row()
 *
 * Errors and thread as in payload_build.h.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_READING_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_READING_H

#include "client/common/payload/payload_build.h"
#include "client/common/payload/payload_member.h"

#define PAYLOAD_BAD_QUALITY "its source marks it as bad, stale or uncertain"

/** Make the table, the tags and the series those of a row, and return its time. */
struct payload_time payload_reading_enter(struct payload *payload, uint32_t parent);

/** Add a tag whose name comes from the message. It gets `_` appended while that name is taken. A
 * node that is NULL or no scalar adds none; any other is marked as used. */
MUST_CHECK enum err payload_reading_tag(struct payload *payload, struct slice name,
                                        struct json_node *value);

/** If a node is a timestamp, mark it as used and set `time`, unless the rule says `time: arrival`.
 * Otherwise it stays a field. `node` may be NULL. */
void payload_reading_time(struct payload *payload, struct json_node *node,
                          struct payload_time *time);

/** Get a shared row of the current table and tags. */
MUST_CHECK enum err payload_reading_row(struct payload *payload, struct payload_time time,
                                        uint32_t *ret_row);

/** PREFIX_NAME, or the one of them that is not empty. */
MUST_CHECK enum err payload_reading_name(struct payload *payload, struct slice prefix,
                                         struct slice name, struct slice *ret_name);

/** Where the value of a record goes. */
enum payload_reading_fate {
    PAYLOAD_READING_STORED,
    PAYLOAD_READING_DOUBTFUL, /* A guess takes it for bad, so its field is NAME_doubtful. */
    PAYLOAD_READING_IGNORED,  /* Its format or its rule marks it as bad. */
};

/** Count a value that is not good. Only in the formats of Kepware, Siemens Industrial Edge and
 * Node-RED's OPC UA nodes is it ignored, and the quality itself no field. */
enum payload_reading_fate payload_reading_assess(struct payload *payload, struct slice name,
                                                 const struct payload_members *members);

/** Count a value that a guess takes for bad. */
void payload_reading_count_doubtful(struct payload *payload, struct slice name);
/** The field of such a value. */
MUST_CHECK enum err payload_reading_doubtful_name(struct payload *payload, struct slice name,
                                                  struct slice *ret_name);

/** Add the value of a record as `name`, and its other unused members as NAME_MEMBER. */
MUST_CHECK enum err payload_reading_add(struct payload *payload, uint32_t row, struct slice name,
                                        const struct payload_members *members,
                                        enum payload_reading_fate fate);

#endif
