/*
 * gateway_mark.h - which clients were made for a gateway.
 *
 * A gateway needs more than its roles give: the stored uplinks, and their secrets. A name must not
 * earn a client that, so the site records it in the document site/gateway-CLIENT. The meta leader
 * drops the mark of a client that no longer exists.
 *
 * The body is a u64: the node on whose machine the gateway runs, or 0 if it has a machine of its
 * own. Releases before 0.11.0 write an empty body, and never read it.
 *
 * Thread   That of the documents.
 */
#ifndef CLIENT_COMMON_PROTOCOL_GATEWAY_MARK_H
#define CLIENT_COMMON_PROTOCOL_GATEWAY_MARK_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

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

/** Write the name of the client of a node's own gateway, and return it as a slice. */
static inline struct slice gateway_mark_own_client(uint64_t node, char ret[ACCESS_NAME_MAX + 1])
{
    (void)snprintf(ret, ACCESS_NAME_MAX + 1, "gateway-%" PRIu64, node);
    return slice_from_text(ret);
}

/** The node whose key the client's tokens must not outlast; 0: there is none. An empty mark is
 * taken for a node's if the client has such a name. */
static inline uint64_t gateway_mark_node(const struct document *mark)
{
    struct reader body = reader_on(mark->body->bytes, mark->body->size);
    struct slice client = gateway_mark_client(mark);
    char own[ACCESS_NAME_MAX + 1];
    uint64_t node;

    if (mark->body->size > 0)
        return reader_u64(&body);
    node = strtoull(client.data + strcspn(client.data, "0123456789"), NULL, 10);
    return slice_equal(client, gateway_mark_own_client(node, own)) ? node : 0;
}

#endif
