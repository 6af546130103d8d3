/*
 * webhook_form.h - the settings of a webhook that the web UI offers, and the document for them.
 *
 *     {"format": "ntfy", "url": "...", "token": "..."}  -->  webhooks/NAME
 *                                                            secrets/webhook-NAME-url
 *                                                            secrets/webhook-NAME-token
 *
 * INVARIANTS  The document holds no text of the user other than the webhook's name, since the URL
 *             and the credentials are secrets of their own. No error quotes a value. A document is
 *             recognized only if it is byte for byte what webhook_form_put() writes, so the web UI
 *             never drops a setting that it does not know.
 * Thread      Any.
 */
#ifndef NODE_RULES_NOTIFY_WEBHOOK_FORM_H
#define NODE_RULES_NOTIFY_WEBHOOK_FORM_H

#include "client/common/protocol/documents.h"

enum { WEBHOOK_FORM_NAME_MAX = 64, WEBHOOK_FORM_BYTES_MAX = 32 * 1024 };

enum webhook_format {
    WEBHOOK_FORMAT_ALERTMANAGER,
    WEBHOOK_FORMAT_NTFY,
    WEBHOOK_FORMAT_TEAMS,
    WEBHOOK_FORMATS
};
enum webhook_login { WEBHOOK_LOGIN_NONE, WEBHOOK_LOGIN_TOKEN, WEBHOOK_LOGIN_BASIC, WEBHOOK_LOGINS };
enum webhook_secret {
    WEBHOOK_SECRET_URL,
    WEBHOOK_SECRET_TOKEN,
    WEBHOOK_SECRET_USER,
    WEBHOOK_SECRET_PASSWORD,
    WEBHOOK_SECRETS
};

struct webhook_form {
    enum webhook_format format;
    enum webhook_login login;
    bool sends_resolved;
    struct slice secrets[WEBHOOK_SECRETS]; /* Borrowed. Without any, the stored ones are kept. */
};

/** Read a form from JSON. The secrets borrow from `json` and from `scratch`, which has as many
 * bytes. ERR_INVALID. */
MUST_CHECK enum err webhook_form_read(struct slice json, char *scratch, struct webhook_form *ret);
/** Append the members of a form without its secrets, as JSON without the braces. */
void webhook_form_put_json(const struct webhook_form *form, struct bytes *out);

/** Whether any secret was entered. */
bool webhook_form_has_secrets(const struct webhook_form *form);
/** Whether the document of a form refers to this secret. */
bool webhook_form_uses(const struct webhook_form *form, enum webhook_secret secret);
/** The member of the JSON and the key of the document, such as "url". Static memory. */
const char *webhook_form_key(enum webhook_secret secret);
/** The name of the document that holds a secret. `name` has up to WEBHOOK_FORM_NAME_MAX bytes. */
void webhook_form_secret_name(const char *name, enum webhook_secret secret,
                              char ret_name[DOCUMENT_NAME_MAX + 1]);

/** Append the document of the webhook `name`. */
void webhook_form_put(const char *name, const struct webhook_form *form, struct bytes *out);
/** Find the form, without secrets, that makes this document. ERR_NOT_FOUND, ERR_NO_MEMORY. */
MUST_CHECK enum err webhook_form_find(const char *name, struct slice document,
                                      struct webhook_form *ret_form);

#endif
