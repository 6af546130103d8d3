/*
 * payload_placeholder.h - the texts that a device sends in place of a value that it does not have.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_PLACEHOLDER_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_PLACEHOLDER_H

#include "storage/base/bytes.h"

/** Whether a text is one, such as "unavailable", "N/A" or "---". An empty text is not. */
bool payload_placeholder_is(struct slice text);

/** Append the same texts as the alternatives of a regular expression, without anchors. */
void payload_placeholder_put_pattern(struct bytes *out);

#endif
