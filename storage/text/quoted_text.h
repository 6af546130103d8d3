/*
 * quoted_text.h - appends text in quotes, escaped for JSON, CSV or InfluxQL.
 *
 * The text may contain any bytes. A failed allocation sets `out->failed` (bytes.h).
 *
 * Thread   Any.
 */
#ifndef STORAGE_TEXT_QUOTED_TEXT_H
#define STORAGE_TEXT_QUOTED_TEXT_H

#include "storage/base/bytes.h"
#include "storage/base/slice.h"

/** A JSON string for an HTTP response. Bytes that are not valid UTF-8 become U+FFFD. */
void quoted_text_json(struct bytes *out, struct slice text);

/** A JSON string for the CLI, which writes a newline as \u000a. Bytes from 0x7f on are copied, so
 * the result is valid JSON only if the text is UTF-8. */
void quoted_text_json_raw(struct bytes *out, struct slice text);

/** A quoted cell (RFC 4180). `prefix`, unless it is NUL, is inserted after the opening quote. */
void quoted_text_csv(struct bytes *out, char prefix, struct slice text);
/** A cell that is quoted only if it has a separator, a quote or a line break. */
void quoted_text_csv_if_needed(struct bytes *out, char separator, struct slice text);

/** An InfluxQL name if `mark` is a double quote, or a string if it is a single one. */
void quoted_text_influxql(struct bytes *out, char mark, struct slice text);

#endif
