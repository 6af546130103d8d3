/*
 * invitations_internal.h - what the files of this folder share. Each calls only those below it.
 *
 *    invitations.c        the life cycle, screening, and the leader's own changes
 *    invite_service.c     FRAME_INVITE
 *    join_service.c       FRAME_JOIN
 *    admit_node.c         whether a node may join, and the map with it
 *    admit_client.c       whether a client may join, and the orders that create it
 *    invitation_store.c   reads records, and collects a change for one entry
 *
 * Thread   Worker 0.
 */
#ifndef NODE_SITE_INVITATIONS_INVITATIONS_INTERNAL_H
#define NODE_SITE_INVITATIONS_INVITATIONS_INTERNAL_H

#include "client/common/protocol/join_wire.h"
#include "node/cluster/meta/meta_service.h"
#include "node/site/invitations/join_limiter.h"
#include "node/worker/worker.h"

struct invitations {
    struct part part;
    struct worker *worker;
    struct node *node;
    struct meta_service invite, join;
    struct join_limiter limiter;
    uint64_t sweep_ms;       /* When the leader next looks for records that have ended. */
    uint64_t access_changes; /* The worker's, at that time. */
    /* The highest difference between the site's time and the steady clock during this leadership;
     * INT64_MIN: there is none yet. */
    int64_t offset_max_ns;
    /* The version of the documents when the site's time was last set back. */
    uint64_t set_back_version;
};

static inline const struct meta_state *invitations_state(const struct invitations *invitations)
{
    return meta_state(invitations->node->meta);
}

/** Whether a client of that state, which may be NULL, has this token, and it has not expired. Only
 * the worker's copy of the clients has the present time. */
static inline bool invitations_has_token(const struct invitations *invitations,
                                         const struct access_client *client,
                                         const uint8_t hash[ACCESS_HASH_SIZE])
{
    struct access_key key = {.kind = ACCESS_TOKEN};

    memcpy(key.hash, hash, sizeof key.hash);
    return client != NULL &&
           access_by_token(&invitations_state(invitations)->access, hash) == client &&
           access_find(&invitations->worker->access, &key) != NULL;
}

/* ---- invitation_store.c ---------------------------------------------------------------------- */

/** Read the record with this ID. Returns its document; NULL: there is none that can be decoded. */
const struct document *invitation_store_find(const struct invitations *invitations,
                                             struct invitation_id id, struct invitation *ret);
/** The state of a record by the present time and permissions, which may not be committed yet. */
enum invitation_state invitation_store_state(const struct invitations *invitations,
                                             const struct document *document,
                                             const struct invitation *invitation);
/** The site's time. ERR_UNAVAILABLE: it is not known. */
MUST_CHECK enum err invitation_store_now(const struct invitations *invitations, int64_t *ret_ns);

enum { INVITATION_CHANGE_EDITS = 3, INVITATION_CHANGE_ORDERS = ACCESS_TOKENS_MAX + 2 };

/** What one entry is to change. A zeroed struct is empty. It must not be moved. */
struct invitation_change {
    uint32_t edit_count, order_count;
    struct document_edit edits[INVITATION_CHANGE_EDITS];
    char names[INVITATION_CHANGE_EDITS][DOCUMENT_NAME_MAX + 1];
    struct bytes bodies[INVITATION_CHANGE_EDITS]; /* Owned. */
    struct access_order orders[INVITATION_CHANGE_ORDERS];
    char tag[sizeof "site=" + ACCESS_NAME_MAX];
    const struct site_map *map; /* Borrowed; NULL: the map stays. */
};

/** Add a document to the change, and return its empty body. */
struct bytes *invitation_store_put(struct invitation_change *change, const char *name);
void invitation_store_put_record(struct invitation_change *change,
                                 const struct invitation *invitation);
void invitation_store_drop(struct invitation_change *change, const char *name);
/** Free a change that is not to be proposed. */
void invitation_store_discard(struct invitation_change *change);
/** Propose the change, and free it. The errors of meta_service_commit(). */
MUST_CHECK enum err invitation_store_commit(struct invitations *invitations,
                                            struct invitation_change *change,
                                            struct order_request *request);

/* ---- admit_client.c -------------------------------------------------------------------------- */

/** Whether the site can take the client of an invitation now. ERR_INVALID, ERR_LIMIT. */
MUST_CHECK enum err admit_client_check(const struct invitations *invitations,
                                       const struct invitation *invitation);
/** Name the client in `use`, and add it to a change, which borrows from `invitation`, `use` and the
 * meta group's state. `node` is 0, except for the gateway on a node's machine. */
void admit_client_add(const struct invitations *invitations, const struct invitation *invitation,
                      uint64_t node, struct invitation_use *use, struct invitation_change *change);
/** A digest of the permissions of the client that an invitation would replace. Never 0. */
uint64_t admit_client_permissions(const struct invitations *invitations,
                                  const struct invitation *invitation);
/** Whether an invitation was made for a new client, and a client of that name now exists. */
bool admit_client_is_overtaken(const struct invitations *invitations,
                               const struct invitation *invitation);
/** Revoke the tokens of the gateway on a node's machine, if it has any. */
void admit_client_end_gateway(const struct invitations *invitations, uint64_t node,
                              struct invitation_change *change);
uint8_t admit_client_roles(const struct invitation *invitation);

/* ---- admit_node.c ---------------------------------------------------------------------------- */

/** Whether the site can take the node of an invitation now. ERR_INVALID, ERR_NOT_FOUND, ERR_LIMIT;
 * ERR_BUSY: the leader does not know yet whether the node to replace is down. */
MUST_CHECK enum err admit_node_check(const struct invitations *invitations,
                                     const struct invitation *invitation);
/** Put the joiner into a copy of the map, and its ID into `use`. ERR_INVALID, ERR_LIMIT. */
MUST_CHECK enum err admit_node_add(const struct invitations *invitations,
                                   const struct invitation *invitation,
                                   const struct join_request *request, struct invitation_use *use,
                                   struct site_map *map);
/** Whether the map still has the node of a use, with the key that it has joined with. */
bool admit_node_is_member(const struct site_map *map, const struct invitation_use *use);
/** Whether the node has reported to this one lately. */
bool admit_node_responds(const struct invitations *invitations, uint64_t id);
/** Fill in what a node needs to start, but for its ID and the map. */
void admit_node_describe_site(const struct invitations *invitations,
                              struct join_response *response);

/* ---- The services ---------------------------------------------------------------------------- */

MUST_CHECK enum err invite_service_serve(struct meta_service *service,
                                         const struct service_call *call,
                                         struct order_request *request);
MUST_CHECK enum err join_service_serve(struct meta_service *service,
                                       const struct service_call *call,
                                       struct order_request *request);
/** Whether the committed state has an invitation that is open, or that this joiner has used.
 * ERR_NOT_FOUND: the secret is unknown; ERR_DENIED; ERR_INVALID. */
MUST_CHECK enum err join_service_screen(const struct invitations *invitations,
                                        struct slice payload);

#endif
