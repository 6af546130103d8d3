/*
 * authority.h - a managed node's keys, its certificates, and the secrets of its site.
 *
 *    keys/ (keyring.h) -------------.
 *    the documents site/ca, secrets -+--> a certificate, signed in memory --> node->tls
 *    addresses, tls.* settings ------'
 *
 * The node signs again whenever one of these changes. Until it has the CA, its certificate is
 * self-signed, which peers accept and clients cannot use. See node/site/README.md.
 *
 * UNMANAGED  Every function may be called on any node. Without tls.managed, there is no state.
 * Thread     Any, between authority_start() and authority_close(), unless stated otherwise.
 */
#ifndef NODE_SITE_AUTHORITY_AUTHORITY_H
#define NODE_SITE_AUTHORITY_AUTHORITY_H

#include "client/common/net/site_ca.h"
#include "node/worker/worker.h"

/* ---- Start and stop: the main thread ------------------------------------------------------- */

/** Load the keys, create node->tls, and set cluster.join unless the node is to found the site.
 * ERR_INVALID: the keys are missing, or the directory is managed and the settings are not; the
 * errors of keyring_load(). */
MUST_CHECK enum err authority_open(struct node *node);
/** At a start without a saved site map, adopt the one with which the node has joined. ERR_INVALID,
 * ERR_CORRUPT. */
MUST_CHECK enum err authority_take_first_map(struct node *node);
/** Follow the meta group's state, once that is loaded. ERR_INVALID: the settings do not fit it. */
MUST_CHECK enum err authority_start(struct node *node);
/** Register the periodic work, on the worker's thread. It cannot fail. */
MUST_CHECK enum err authority_open_part(struct worker *worker);
/** After the workers have ended. A node that is no longer a member erases its keys. */
void authority_close(struct node *node);

/* ---- The node ------------------------------------------------------------------------------ */

/** Use the tls settings of these options that a site can store. Worker 0, or the main thread
 * before the workers run. */
void authority_configure(struct node *node, const struct options *options);

/** ERR_UNAVAILABLE says why the node has no certificate for clients. */
MUST_CHECK enum err authority_check_ready(const struct node *node);
/** As authority_check_ready(); also ERR_INVALID: tls.client_ca is not completely in effect. */
MUST_CHECK enum err authority_check(const struct node *node);

/** This map is on disk. Remove keys/first.map if it has a key that this one has dropped. Blocks on
 * the disk; one thread at a time. */
void authority_map_saved(const struct node *node, const struct site_map *map);
/** Whether the node cannot found a managed site, and will not try again. */
bool authority_founding_failed(const struct node *node);
/** Whether the node's disk was set up on another machine, and nobody has confirmed its move. */
bool authority_has_moved(const struct node *node);
/** Whether the site map has dropped this node's key. */
bool authority_has_lost_key(const struct node *node);
/** ERR_INVALID, with what to do about a node that is no longer a member. */
enum err authority_removed_error(const struct node *node);

/* ---- The site ------------------------------------------------------------------------------ */

/** Borrowed; NULL: the site is not managed. */
const struct site_key *authority_site_key(const struct node *node);

/** Describe the CA, and append its certificate to `pem` unless that is NULL. ERR_INVALID: the site
 * is not managed; ERR_UNAVAILABLE: this node does not have the CA yet; ERR_NO_MEMORY. */
MUST_CHECK enum err authority_ca(const struct node *node, struct site_ca_info *ret_info,
                                 struct bytes *pem);

/** As site_key_encrypt() and site_key_decrypt(), for the body of the document with this name.
 * ERR_INVALID: the site is not managed. */
MUST_CHECK enum err authority_encrypt(const struct node *node, struct slice document,
                                      struct slice plain, struct bytes *out);
MUST_CHECK enum err authority_decrypt(const struct node *node, struct slice document,
                                      struct slice body, struct bytes *ret_plain);

/** Decrypt the document secrets/NAME. ERR_NOT_FOUND, also in a site that is not managed; the errors
 * of site_key_decrypt(). */
MUST_CHECK enum err authority_secret(const struct node *node, struct slice name,
                                     struct bytes *ret_plain);

#endif
