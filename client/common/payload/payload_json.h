/*
 * payload_json.h - rows from JSON and from bare values, by the paths of the message's rule.
 *
 *     {"ts":1769860800,"a":{"b":[1,2]}}   -->   a_b_0=1,a_b_1=2 1769860800000000000
 *
 * Errors and thread as in payload_build.h.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_JSON_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_JSON_H

#include "client/common/payload/payload_build.h"

/** Remove a byte order mark, blanks at both ends, and NULs at the end. */
struct slice payload_json_trim(struct slice text);

/** Read a text into a tree of `payload`, whose earlier nodes become invalid. */
MUST_CHECK enum err payload_json_read(struct payload *payload, struct slice text,
                                      struct json_tree *tree);

/** Build a row from payload->json, or one for each element if it is an array of objects. */
MUST_CHECK enum err payload_json_rows(struct payload *payload);

/** Build the row of a payload that is a single value. */
MUST_CHECK enum err payload_json_scalar(struct payload *payload, const struct json_node *node);

/** Add a node to a row: a scalar as `name`, and the descendants of another node as NAME_MEMBER, or
 * as MEMBER if the name is empty. */
MUST_CHECK enum err payload_json_flatten(struct payload *payload, uint32_t row, struct slice name,
                                         struct json_node *node);

/** The same for an object or array whose own shape is not to be detected. */
MUST_CHECK enum err payload_json_members(struct payload *payload, uint32_t row, struct slice name,
                                         struct json_node *node);

/** Add the rule's `fields` of a record to a row, or else all of it. */
MUST_CHECK enum err payload_json_fields(struct payload *payload, uint32_t row,
                                        struct json_node *record);

/** Read a number, or a string with one, exactly as a count of `unit_ns`. 0: of the unit that puts
 * it in 1990 to 2099. False: it is no such time. */
bool payload_json_epoch(const struct json_node *node, int64_t unit_ns, int64_t *ret_ns);

#endif
