/*
 * notifier_http.h - URLs and responses of receivers, and requests for Alertmanager's API v2.
 *
 * Thread   Any.
 */
#ifndef NODE_RULES_NOTIFY_NOTIFIER_HTTP_H
#define NODE_RULES_NOTIFY_NOTIFIER_HTTP_H

#include "node/settings/options.h"
#include "storage/base/bytes.h"

enum { NOTIFIER_URL_MAX = 256, NOTIFIER_SECRET_MAX = 4096, NOTIFIER_RESPONSE_MAX = 16384 };

struct notifier_url {
    bool tls;
    char host[NOTIFIER_URL_MAX]; /* An IPv6 address has no brackets. */
    uint16_t port;
    struct slice authority, path; /* Borrowed from the URL. The path has no final slash. */
};

/** The slices are borrowed from the response. */
struct notifier_response {
    int status;
    struct slice type, location; /* The values of Content-Type and Location. */
    struct slice body;           /* Only its first chunk, if it has chunks. */
    bool is_chunked;
    bool refreshes;  /* Its header Refresh sends a browser elsewhere. */
    bool is_cut;     /* The body is shorter than the response says. */
    uint32_t wait_s; /* The Retry-After of a failure, or 0. */
};

/** Parse http[s]://HOST[:PORT][/PATH]. Fails with ERR_INVALID, whose detail does not quote the URL,
 * in case it contains a password. */
MUST_CHECK enum err notifier_http_url(struct slice text, struct notifier_url *ret_url);

/** Append the head of a request, with the credentials that the files contain now. Fails with
 * ERR_INVALID, ERR_IO or ERR_NO_MEMORY. */
MUST_CHECK enum err notifier_http_head(const struct options_alertmanager *options,
                                       const struct notifier_url *url, size_t body_size,
                                       struct bytes *out);

/** Parse what has arrived of a response. `is_complete`: nothing more will be read. ERR_END: more is
 * needed; ERR_IO, whose detail does not quote the response. */
MUST_CHECK enum err notifier_http_parse(struct slice text, bool is_complete,
                                        struct notifier_response *ret_response);

/**
 * Check what has arrived of a response. Alertmanager acknowledges with an empty body, and other
 * receivers with JSON. Any other body, such as a login page, is a failure whatever its status.
 *
 * is_complete   Nothing more will be read.
 * ret_wait_s    The Retry-After of a failure in seconds, or 0. Always set.
 * Errors        ERR_END: more is needed; ERR_INVALID: Alertmanager rejected the alerts, and would
 *               do so again; ERR_IO: any other failure.
 */
MUST_CHECK enum err notifier_http_check(struct slice response, bool is_complete,
                                        uint32_t *ret_wait_s);

#endif
