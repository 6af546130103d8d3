/*
 * payload_edgex.h - rows from an event of EdgeX Foundry, in JSON.
 *
 *     envelope {"payload": request, as an object or in base64} --> request {"event": event}
 *     event {"profileName", "deviceName", "origin", "readings": [{"resourceName", "value", ...}]}
 *
 * A message may begin at any of the three, or be a list of them, each of which may be in base64.
 * The profile is the table, unless the rule names one, and the device is the tag `device`. The
 * paths of a rule's tags start at each reading, or else at its event. Each reading is a field at
 * its `origin`, typed by its `valueType`. Arrays and objects are flattened like other JSON.
 *
 * Errors and thread as in payload_build.h.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_EDGEX_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_EDGEX_H

#include "client/common/payload/payload_build.h"

/** Whether payload->json has an event, even one in CBOR. ERR_NOT_FOUND: it does not. */
MUST_CHECK enum err payload_edgex_detect(struct payload *payload);
/** Whether a node is an envelope. Its names alone do not show whether that holds an event. */
bool payload_edgex_is_envelope(struct json_node *node);

/** Whether bytes are an event or an envelope in CBOR. */
bool payload_edgex_is_cbor(struct slice bytes);
/** Set and return the error for such a message. */
MUST_CHECK enum err payload_edgex_refuse_cbor(void);

/** Build the rows of payload->json. */
MUST_CHECK enum err payload_edgex_rows(struct payload *payload);

#endif
