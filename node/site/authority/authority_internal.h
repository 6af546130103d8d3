/*
 * authority_internal.h - the state that the files of authority.h share.
 *
 *    authority.c               start and stop, and what other modules read
 *    authority_certificate.c   signs the node's certificates
 *    authority_clone.c         notices that the disk is a copy, or has moved
 *    authority_choice.c        adds those for browsers, and those of tls.server_cert
 *    authority_found.c         makes the site a managed one
 *    authority_service.c       rotates the CA, and revokes nodes
 *
 * Thread   Worker 0, or the main thread while it does not run, unless a member says otherwise.
 */
#ifndef NODE_SITE_AUTHORITY_AUTHORITY_INTERNAL_H
#define NODE_SITE_AUTHORITY_AUTHORITY_INTERNAL_H

#include <pthread.h>

#include "client/common/net/keyring.h"
#include "node/cluster/meta/meta_service.h"
#include "node/site/authority/authority.h"
#include "node/site/authority/authority_choice.h"

#define AUTHORITY_INVITATIONS DOCUMENT_SITE "invitation-"
#define AUTHORITY_REVOKED     DOCUMENT_SITE "revoked-"
#define AUTHORITY_UPLINKS     "uplinks/"

struct authority {
    struct node *node;
    struct keyring keyring; /* Immutable, so any thread reads it. */
    bool has_moved;         /* Likewise. The disk was set up on another machine. */
    struct part part;
    struct meta_service service;

    char names[OPTIONS_PATH_MAX], client_ca[OPTIONS_PATH_MAX];
    char browser_names[OPTIONS_PATH_MAX], server_cert[OPTIONS_PATH_MAX];
    uint64_t lifetime_ms;
    struct bytes inputs;     /* All that the certificates in use were made from. */
    uint64_t refresh_ms;     /* When to check those inputs again (worker_now_ms()). */
    bool is_clock_confirmed; /* At the last check. */

    bool is_founding;             /* keys/founder exists, and the site does not have our key yet. */
    bool has_founder_file;        /* It exists, and no job has been started to remove it. */
    struct err_note cannot_found; /* Why the last attempt has failed for good. */
    /* The last change that has marked the CA as exposed, and when this node noticed it. */
    uint64_t exposed_version, exposed_ms;

    pthread_mutex_t lock;     /* Guards the rest, which any thread reads. */
    struct buf *ca;           /* Owned. The record in use; NULL: there is none. */
    struct document *secrets; /* Owned, with a reference to each body. */
    uint32_t secret_count;
    struct err_note not_ready, client_ca_problem;
    struct authority_choice_report report; /* Of the certificates in use. */
    bool founding_failed;                  /* `not_ready` is `cannot_found`. */
};

/** The site's record of its CA, borrowed until the documents change. Empty: it has none. */
struct slice authority_stored_ca(const struct authority *authority);

/** The edits of one entry. A zeroed struct is empty; the caller frees `list`. */
struct authority_edits {
    struct document_edit *list;
    uint32_t count, capacity;
    bool failed; /* There was no memory. */
};
/** Write a document. Both arguments are borrowed. */
void authority_put(struct authority_edits *edits, const char *name, struct slice body);
/** Drop all documents whose names begin with `prefix`. */
void authority_drop_all(struct authority_edits *edits, const struct authority *authority,
                        const char *prefix);
/** Commit a change with these edits, and free them. Errors as meta_service_commit(). */
MUST_CHECK enum err authority_commit(struct authority *authority, struct authority_edits *edits,
                                     struct meta_change change, struct order_request *request);

/** Sign new certificates if their inputs have changed. After an error the old ones stay. */
MUST_CHECK enum err authority_certificate_refresh(struct authority *authority);

/** Compare this machine with the recorded one. ERR_INVALID: the original of this disk runs. */
MUST_CHECK enum err authority_clone_check(struct authority *authority);

/** Decide whether the node still has to found the site. ERR_INVALID: it has other nodes. */
MUST_CHECK enum err authority_found_start(struct authority *authority);
/** Notice that the site has committed the founding. */
void authority_found_update(struct authority *authority);
/** Take the next step of the founding, if there is one. */
void authority_found_tick(struct authority *authority);

/** As meta_service.serve(), for FRAME_CA. */
MUST_CHECK enum err authority_service_serve(struct authority *authority,
                                            const struct service_call *call,
                                            struct order_request *request);
/** On the leader, replace the CA after a revocation. */
void authority_service_tick(struct authority *authority, uint64_t now_ms);

#endif
