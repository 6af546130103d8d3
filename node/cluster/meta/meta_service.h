/*
 * meta_service.h - lets modules above the meta group serve requests on its leader, and commit
 * changes to the site's documents (client/common/protocol/documents.h).
 *
 *    a client's frame --signed by its node--> the leader --> serve() --> meta_service_commit()
 *                                                                               |
 *    every node: changed() <-- applied <------ ENTRY_DOCUMENTS <----------------'
 *
 * ATOMIC   One entry changes documents, the site map and clients together. It has no effect on any
 *          replica if the documents or the map have changed since the leader checked it, or if an
 *          order about a client has become impossible. The client then gets ERR_BUSY, and retries.
 *          So a service validates against meta_state(), and applying needs no parser.
 * Memory   A service is embedded in its module's state, which outlives the meta group's requests.
 * Thread   Worker 0.
 */
#ifndef NODE_CLUSTER_META_META_SERVICE_H
#define NODE_CLUSTER_META_META_SERVICE_H

#include "client/common/protocol/service_call.h"
#include "client/common/protocol/site_change.h"
#include "node/cluster/meta/meta.h"

/* Documents that change by themselves, and that a node does not need before it has a quorum. */
#define META_SERVICE_LEDGER  DOCUMENT_SITE "problems"
#define META_SERVICE_FLEET   DOCUMENT_SITE "fleet"
#define META_SERVICE_QUEUES  DOCUMENT_SITE "webhook-" /* A prefix. */
#define META_SERVICE_BROKERS DOCUMENT_SITE "broker-"  /* A prefix. */

struct meta_service {
    uint16_t frame; /* The type of the requests that it serves; 0: none. */
    /* Serve a request on the leader. The response's payload goes to `request->answer`. Return the
     * result of meta_service_commit() or meta_service_confirm(), or an error for the client.
     * Clients retry after ERR_BUSY and ERR_UNAVAILABLE. */
    enum err (*serve)(struct meta_service *service, const struct service_call *call,
                      struct order_request *request);
    /* On every node: the documents may have changed, by an entry or a snapshot. May be NULL. */
    void (*changed)(struct meta_service *service);
    struct meta_service *next;
};

struct meta_change {
    struct slice client; /* For the history. */
    const struct document_edit *edits;
    uint32_t edit_count;
    /* NULL, or an edited copy of meta_state()'s map, whose version is unchanged. */
    const struct site_map *map;
    const struct access_order *orders; /* They take effect in this order. */
    uint32_t order_count;
};

/** Register a service, before the workers start or on worker 0. */
void meta_service_add(struct meta *meta, struct meta_service *service);

/** Propose a change to the applied state. On success, `request` gets its response once the change
 * is applied. It may be NULL for the leader's own changes. ERR_BUSY: another change is in flight;
 * ERR_NOT_LEADER; the errors of documents_check() and access_check(). */
MUST_CHECK enum err meta_service_commit(struct meta *meta, const struct meta_change *change,
                                        struct order_request *request);

/** Apply a change to a copy of the site map, with all the checks of an operator's, for
 * meta_service_commit(). On failure the results are undefined. ERR_BUSY: the nodes are being
 * probed, or the map is changing; the errors of site_edit_apply(). */
MUST_CHECK enum err meta_service_edit_map(struct meta *meta, const struct site_change *change,
                                          struct site_map *ret_map,
                                          struct site_outcome *ret_outcome);

/** Likewise for site_edit_revoke(). */
MUST_CHECK enum err meta_service_revoke(struct meta *meta, uint64_t id, struct site_map *ret_map);

/** Respond without a change, once a quorum has confirmed that this node leads. ERR_NO_MEMORY. */
MUST_CHECK enum err meta_service_confirm(struct meta *meta, struct order_request *request);

#endif
