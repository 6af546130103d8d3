/*
 * http_reply.h - what the response of a line protocol server says about the lines of a request.
 *
 * InfluxDB and VictoriaMetrics acknowledge with 204. Login pages, web UIs and health checks respond
 * with 200 and a body, so a 2xx counts only if it has no body and leads nowhere else.
 *
 * InfluxDB has one status, 400 or 422, for a line that it can never store and for a limit that an
 * operator can raise. Only its message tells them apart:
 *
 *     partial write: field type conflict: input field "f" ... dropped=3
 *     partial write: max-series-per-database limit exceeded: (1000000) dropped=40
 *     partial write: unable to parse 'LINE': ...\nunable to parse 'LINE': ... dropped=0
 *
 * Millrace sends a reason code with these, which then decides (docs/reference/error-codes.md).
 *
 * Thread   Any. There is no I/O and no allocation.
 */
#ifndef CLIENT_UPLINK_TARGET_HTTP_HTTP_REPLY_H
#define CLIENT_UPLINK_TARGET_HTTP_HTTP_REPLY_H

#include <stdint.h>

#include "storage/base/slice.h"

enum http_reply_kind {
    HTTP_REPLY_FAILED,    /* No line is at fault, but any may be missing. Retry later. */
    HTTP_REPLY_PAGE,      /* A 2xx status that is no acknowledgment. It is treated as a failure. */
    HTTP_REPLY_STORED,    /* All lines are stored. */
    HTTP_REPLY_TOO_LARGE, /* Status 413. */
    HTTP_REPLY_REJECTED,  /* Some line is at fault, and the others may or may not be stored. */
    HTTP_REPLY_PARTIAL,   /* A partial write that will never be complete. */
};

struct http_reply {
    enum http_reply_kind kind;
    /* For HTTP_REPLY_PARTIAL, the lines that one of the server's shards dropped. */
    uint64_t dropped;
    uint64_t unparsed; /* The lines that the message quotes as unparsable. */
};

/** Classify a response. `forwards` says that it has a Location or Refresh header. `reason` is its
 * X-Millrace-Reason, or NULL. `body` may be truncated. */
struct http_reply http_reply_read(long status, bool forwards, const char *reason,
                                  struct slice body);

/** Copy the start of a server's text for an error message, as NUL-terminated printable ASCII.
 * Servers may echo the URL, so its query and user information are left out, and each of `secrets`
 * is masked. */
void http_reply_quote(struct slice text, const struct slice *secrets, size_t secret_count,
                      char *out, size_t capacity);

#endif
