/*
 * webhook_message.h - the HTTP request that tells a webhook of one alert, and its response.
 *
 * The body is that of Alertmanager's webhook, version 4, for a group of one alert. A webhook can
 * replace it with a template of text, or with JSON whose strings are templates.
 *
 * ESCAPING  A template is expanded first and then escaped as a whole, as a JSON string or a header.
 *           So the text of an alert cannot change the structure of a request.
 * SECRETS   No error quotes the URL, a header or the response, which may echo both.
 * Thread    Any.
 */
#ifndef NODE_RULES_NOTIFY_WEBHOOK_MESSAGE_H
#define NODE_RULES_NOTIFY_WEBHOOK_MESSAGE_H

#include "client/common/yaml/yaml_tree.h"
#include "node/rules/evaluate/rule_set.h"
#include "node/rules/notify/notifier_http.h"

enum {
    WEBHOOK_HEADER_MAX = 2048, /* A longer expansion is cut off. */
    WEBHOOK_BODY_MAX = 1 << 20,
    WEBHOOK_JOINED_BYTES_MAX = 4000, /* Beyond 4,096, ntfy makes an attachment of a text. */
};

enum webhook_key {
    WEBHOOK_URL,
    WEBHOOK_HEADERS,
    WEBHOOK_BODY,
    WEBHOOK_JSON,
    WEBHOOK_TOKEN,
    WEBHOOK_USER,
    WEBHOOK_PASSWORD,
    WEBHOOK_TLS_CA,
    WEBHOOK_TLS_CERT,
    WEBHOOK_TLS_KEY,
    WEBHOOK_PROXY,
    WEBHOOK_EXPECT,
    WEBHOOK_TIMEOUT,
    WEBHOOK_SEND_RESOLVED,
    WEBHOOK_KEYS
};

/** The validated settings of a webhook (webhook_config.h). */
struct webhook_target {
    struct yaml_tree tree;                      /* Owned. */
    const struct yaml_node *keys[WEBHOOK_KEYS]; /* The values in that tree; NULL: not given. */
    uint32_t timeout_ms;
    bool sends_resolved;
};

/** Everything is borrowed. */
struct webhook_message {
    const char *receiver;    /* The webhook's name. */
    const char *secrets_dir; /* The setting. */
    const struct rule_set *set;
    uint64_t rule; /* An ID, which the set may lack. */
    struct slice labels, annotations;
    double value;
    int64_t fired_ms, resolved_ms; /* The second is 0 in a message that says "firing". */
};

/** Parse http[s]://HOST[:PORT][/PATH][?QUERY]. The result's path has the query. ERR_INVALID. */
MUST_CHECK enum err webhook_message_url(struct slice text, struct notifier_url *ret_url);
/** Check http://[USER:PASSWORD@]HOST:PORT. ERR_INVALID. */
MUST_CHECK enum err webhook_message_check_proxy(struct slice text);
/** Check a template with the variables of a message. ERR_INVALID. */
MUST_CHECK enum err webhook_message_check_template(struct slice text);
/** Whether a value is {secret: NAME}. */
bool webhook_message_is_secret(const struct yaml_node *node);
/** The path that such a value stands for (secret_file.h). */
void webhook_message_secret_path(const char *secrets_dir, const struct yaml_node *node,
                                 char ret_path[2 * OPTIONS_PATH_MAX]);
/** The value of one of a webhook's headers, or NULL. */
const struct yaml_node *webhook_message_header(const struct webhook_target *target,
                                               const char *name);

/** Make a message that of the test alert. */
void webhook_message_make_test(struct webhook_message *message, bool is_resolved, int64_t now_ms);

/** Fill an empty request, with the secrets as they are now. The caller wipes it in any case. Of
 * `ret_url`, only the scheme, host and port are set. A template that fails expands to its error,
 * so that the alert still arrives. ERR_INVALID, ERR_IO, ERR_NO_MEMORY. */
MUST_CHECK enum err webhook_message_put(const struct webhook_target *target,
                                        const struct webhook_message *message,
                                        struct notifier_request *request,
                                        struct notifier_url *ret_url);

/** Whether the bodies are plain text, which stays valid if several are joined as lines. */
bool webhook_message_can_join(const struct webhook_target *target);
/** Append the body of `other` to that of `request` on a new line. Returns false, and changes
 * nothing, if their headers differ, if a body is empty, or if the result would be too long. */
bool webhook_message_join(struct notifier_request *request, const struct notifier_request *other);

/** Check whether a response confirms the delivery of the body `request`. ERR_INVALID: the receiver
 * rejects this message; ERR_BUSY: it wants fewer requests; ERR_UNAVAILABLE: it is down;
 * ERR_NOT_FOUND: the response seems to be no confirmation, but may be one; ERR_IO: any other
 * failure. */
MUST_CHECK enum err webhook_message_check(const struct webhook_target *target, struct slice request,
                                          const struct http_transfer_response *response);

#endif
