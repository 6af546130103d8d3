/*
 * notifier_http.h - URLs of receivers and requests to them, and Alertmanager's API v2.
 *
 * Thread   Any.
 */
#ifndef NODE_RULES_NOTIFY_NOTIFIER_HTTP_H
#define NODE_RULES_NOTIFY_NOTIFIER_HTTP_H

#include "client/common/http/http_transfer.h"
#include "node/settings/options.h"
#include "storage/base/bytes.h"

enum { NOTIFIER_URL_MAX = 256, NOTIFIER_SECRET_MAX = 4096, NOTIFIER_RESPONSE_MAX = 1 << 20 };

struct notifier_url {
    bool tls;
    char host[NOTIFIER_URL_MAX]; /* An IPv6 address has no brackets. */
    uint16_t port;
    struct slice authority, path; /* Borrowed from the URL. The path has no final slash. */
};

/** The texts are owned, and empty if they are not needed. */
struct notifier_request {
    bool is_get; /* Otherwise it is a POST. */
    struct bytes headers, body;
    struct bytes url, user, password, token, proxy; /* Each ends with a NUL. */
};

/** Wipe and free the members. */
void notifier_http_wipe(struct notifier_request *request);
/** ERR_NO_MEMORY: a member is incomplete. */
MUST_CHECK enum err notifier_http_check_memory(const struct notifier_request *request);

/** Parse http[s]://HOST[:PORT][/PATH]. Fails with ERR_INVALID, whose detail does not quote the URL,
 * in case it contains a password. */
MUST_CHECK enum err notifier_http_url(struct slice text, struct notifier_url *ret_url);

/** Fill a request to an Alertmanager except for its body, with the credentials that the files
 * contain now. A GET requests its status, and a POST has alerts. Fails with
 * ERR_INVALID, ERR_IO or ERR_NO_MEMORY. */
MUST_CHECK enum err notifier_http_prepare(const struct options_alertmanager *options,
                                          const struct notifier_url *url,
                                          struct notifier_request *request);

/**
 * Check a response. Alertmanager acknowledges with an empty body, and other receivers with JSON.
 * Any other body, such as a login page, is a failure whatever its status.
 *
 * Errors   ERR_INVALID: Alertmanager rejected the alerts, and would do so again; ERR_IO: any other
 *          failure.
 */
MUST_CHECK enum err notifier_http_check(const struct http_transfer_response *response);

#endif
