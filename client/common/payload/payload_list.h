/*
 * payload_list.h - lists of records in JSON, whose positions must not become the names of fields.
 *
 *     "values":[{"id":"Temp","v":71.5}]     named values     Temp=71.5
 *     "disks":[{"name":"sda","used":7}]     named records    disks=sda disks_used=7
 *     "samples":[{"ts":...,"bar":4}]        samples          bar=4 at that time
 *
 * Any other list is flattened by position. If its records seem to have names or times, that is
 * a doubt, so that the message is kept and the status suggests a rule.
 *
 * Functions return ERR_END for a node that the caller has to flatten. `parent` is the row that the
 * node would go to, and `name` its name there. Other errors and thread as in payload_build.h.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_LIST_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_LIST_H

#include "client/common/payload/payload_reading.h"

/* Each position of an array becomes a field, and field names take memory permanently. */
enum { PAYLOAD_LIST_POSITIONS_MAX = 8192 };

/** Add an array that is not the whole message. */
MUST_CHECK enum err payload_list_add(struct payload *payload, uint32_t parent, struct slice name,
                                     struct json_node *list);

/** Add an object: one record of a message that is an array (`is_element`), or any other. */
MUST_CHECK enum err payload_list_add_object(struct payload *payload, uint32_t parent,
                                            struct slice name, struct json_node *object,
                                            bool is_element);

#endif
