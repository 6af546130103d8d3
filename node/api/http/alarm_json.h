/*
 * alarm_json.h - an alarm as the JSON object of /page/alarms.
 *
 *     {"name": "Oven hot", "database": "plant", "policy": "", "table": "oven", "field": "temp",
 *      "tags": {"hall": "a"}, "condition": "above", "limit": 250, "duration_ms": 300000,
 *      "dismissed": [{"labels": {"hall": "a", "id": "7"}, "time_ms": 1767000000000}]}
 *
 * Thread   Any.
 */
#ifndef NODE_API_HTTP_ALARM_JSON_H
#define NODE_API_HTTP_ALARM_JSON_H

#include "node/rules/evaluate/alarm_document.h"

/** A decoded alarm. Zero it before use. */
struct alarm_json {
    /* It borrows from the text and the buffers. alarm_document_put() has yet to validate it. */
    struct alarm_document document;
    struct bytes strings, tags, dismissed; /* Owned. */
};

/** Decode untrusted bytes. A dismissal without a time, or with a later one, gets `now_ms`. Call
 * alarm_json_fini() whatever the result is. ERR_INVALID names the member; ERR_NO_MEMORY. */
MUST_CHECK enum err alarm_json_read(struct alarm_json *form, struct slice text, int64_t now_ms);
void alarm_json_fini(struct alarm_json *form);

void alarm_json_put(const struct alarm_document *document, struct bytes *out);

#endif
