/*
 * registry_claim.h - how a center decides which installation of a site may send.
 *
 * Two installations that send with the same tag overwrite each other's rows, and either of them may
 * be a stale copy. They have the same name and credentials, so the center tells them apart by their
 * history.
 *
 * Chain     Each claim has a counter, a random nonce, and the nonce of the previous claim. The site
 *           commits them before it sends them, and replaces them only after they were accepted. A
 *           site that has no copy thus always repeats or continues the chain that the center has.
 * Clone     Of two copies of a site, the second to advance does neither, and its counter is not
 *           ahead. It becomes a source of its own, which is refused.
 * Rollback  A counter that is ahead means that the center has lost claims, and therefore rows. The
 *           source then gets a new token, as it does at a new center or in a recreated database.
 * Tag       An installation that is new to a tag supersedes the others that write to the same
 *           database with it, and those are refused from then on. Without a tag, or with a shared
 *           one, nobody is superseded, and clones are accepted.
 * Cycle     A claim lists the databases from which its rows may have come (registry_hops.h). It is
 *           refused while that list includes the database that it writes to.
 * Thread    One. Nothing here does I/O.
 */
#ifndef CLIENT_COMMON_PROTOCOL_REGISTRY_CLAIM_H
#define CLIENT_COMMON_PROTOCOL_REGISTRY_CLAIM_H

#include "client/common/protocol/registry.h"

/**
 * Decide a REGISTRY_CLAIM. The center must have set `storage`, `incarnation` and `seen_ns` in the
 * request's source.
 *
 * is_cycle     Whether the claim's hops include the place of `storage`.
 * ret_source   The outcome. It borrows from the request, and from the registry until that changes.
 * Errors       Those of registry_store_source().
 */
MUST_CHECK enum err registry_claim_decide(struct registry *registry,
                                          const struct registry_request *request, bool is_cycle,
                                          struct registry_source *ret_source);

/** Call this with the outcome of a claim. If that has just taken its tag over, the conflicts among
 * its predecessors are moot, so they are dismissed. One that tries again is reported again. */
void registry_claim_settle(struct registry *registry, const struct registry_source *source);

/**
 * Apply a REGISTRY_ACCEPT, REGISTRY_SHARE or REGISTRY_DISMISS. `index` must differ between all
 * calls.
 *
 * ACCEPT    The source becomes active, and supersedes those that it conflicts with.
 * SHARE     The source becomes active, and so do all others with its tag and database.
 * DISMISS   A refused source or a clone is no longer reported, until it tries again. Any other
 *           source is removed.
 * Errors    ERR_NOT_FOUND; ERR_INVALID for a source in a cycle, which cannot be accepted.
 */
MUST_CHECK enum err registry_claim_resolve(struct registry *registry,
                                           const struct registry_request *request, uint64_t index);

#endif
