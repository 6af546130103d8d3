/*
 * gateway_mark.h - which clients were made for a gateway.
 *
 * A gateway needs more than its roles give: the stored uplinks, and their secrets. A name must not
 * earn a client that, so the site records it in the empty document site/gateway-CLIENT. The meta
 * leader drops the mark of a client that no longer exists.
 *
 * Thread   That of the documents.
 */
#ifndef CLIENT_COMMON_PROTOCOL_GATEWAY_MARK_H
#define CLIENT_COMMON_PROTOCOL_GATEWAY_MARK_H

#include <stdio.h>

#include "client/common/protocol/documents.h"

#define GATEWAY_MARK_PREFIX DOCUMENT_SITE "gateway-"

enum { GATEWAY_MARKS_MAX = 512, GATEWAY_ROLES = ACCESS_READER | ACCESS_WRITER };

/** Write the name of a client's mark, and return it as a slice. */
static inline struct slice gateway_mark_name(struct slice client, char ret[DOCUMENT_NAME_MAX + 1])
{
    int size = client.size > ACCESS_NAME_MAX ? 0 : (int)client.size;

    (void)snprintf(ret, DOCUMENT_NAME_MAX + 1, GATEWAY_MARK_PREFIX "%.*s", size, client.data);
    return slice_from_text(ret);
}

/** Whether the client was made for a gateway. */
static inline bool gateway_mark_exists(const struct documents *documents, struct slice client)
{
    char name[DOCUMENT_NAME_MAX + 1];

    return client.size > 0 && documents_find(documents, gateway_mark_name(client, name)) != NULL;
}

/** The client of a mark, borrowed from it. */
static inline struct slice gateway_mark_client(const struct document *mark)
{
    return slice_from_text(mark->name + sizeof GATEWAY_MARK_PREFIX - 1);
}

#endif
