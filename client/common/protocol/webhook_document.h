/*
 * webhook_document.h - the forms in which a site stores the document webhooks/NAME.
 *
 * Any part of a webhook may be a credential, such as the path of its URL, a header or its body. So
 * a managed site encrypts the whole text, and decrypts it for admins. The history keeps that form.
 *
 *     YAML        from the web UI, whose credentials are secrets; or in a site without a key
 *     encrypted   as in site_key.h, whose first byte cannot begin YAML
 *     redacted    all bytes are '#': a backup has omitted the text (cli_redact.h)
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_WEBHOOK_DOCUMENT_H
#define CLIENT_COMMON_PROTOCOL_WEBHOOK_DOCUMENT_H

#include "storage/base/slice.h"

enum {
    WEBHOOK_DOCUMENT_LEVEL = 14, /* From this feature level on, nodes read the encrypted form. */
    WEBHOOK_DOCUMENT_REDACTED = '#',
};

static inline bool webhook_document_is_encrypted(struct slice body)
{
    return body.size > 0 && body.data[0] == 1;
}

static inline bool webhook_document_is_redacted(struct slice body)
{
    for (size_t i = 0; i < body.size; i++) {
        if (body.data[i] != WEBHOOK_DOCUMENT_REDACTED)
            return false;
    }
    return body.size > 0;
}

#endif
