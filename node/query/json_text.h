/*
 * json_text.h - strings from anybody as JSON: quoted, escaped, always valid UTF-8.
 *
 * Bodies of answers are written straight into struct bytes; all they need is this.
 */
#ifndef NODE_QUERY_JSON_TEXT_H
#define NODE_QUERY_JSON_TEXT_H

#include "storage/base/bytes.h"
#include "storage/base/types.h"

/** Append `text` in quotes. Bytes that are not valid UTF-8 become U+FFFD. */
void json_text_put(struct bytes *out, struct slice text);

#endif
