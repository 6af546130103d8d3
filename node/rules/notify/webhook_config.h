/*
 * webhook_config.h - reads the YAML file or document that describes one webhook, and loads all.
 *
 *     url: {secret: ntfy}
 *     headers: {Title: "{{ $labels.alertname }} is {{ $status }}"}
 *     body: "{{ $annotations.summary }}"
 *
 * Any value may hold a secret, so an error has FILE:LINE and the key, but never quotes a value.
 *
 * Thread   Any.
 */
#ifndef NODE_RULES_NOTIFY_WEBHOOK_CONFIG_H
#define NODE_RULES_NOTIFY_WEBHOOK_CONFIG_H

#include "client/common/protocol/documents.h"
#include "node/rules/evaluate/rule_set.h"
#include "node/rules/notify/webhook_message.h"

enum { WEBHOOK_CONFIG_BYTES_MAX = 32 * 1024 };

/** Parse and validate a text, without reading any secret. `path` is for errors. On success, the
 * caller frees `ret_config->tree`. ERR_INVALID, ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err webhook_config_read(const char *path, struct slice text,
                                        struct webhook_target *ret_config);
/** Validate a document before it is stored beside those of `stored`, with the same errors. */
MUST_CHECK enum err webhook_config_check(const char *name, struct slice text,
                                         const struct documents *stored);

/** Add the documents webhooks/NAME of `stored` and the files of rules.webhook_files to a set that
 * is loading. A document replaces the file NAME.yml. As with rule files, one that is invalid adds
 * to the set's errors, and keeps its text in `previous`. Both pointers may be NULL. */
void webhook_config_load(struct rule_set *set, const struct documents *stored,
                         const struct rule_set *previous);

#endif
