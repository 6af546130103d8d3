/*
 * meta_digest.h - hashes of the meta group's state, by which its replicas find that they disagree.
 *
 * Replicas that have applied the same entries must have the same state. They apply them at
 * different times, so each takes a digest where the others will take one too, and keeps the latest:
 *
 *    at rest         the applied index has not changed for a second, or the state was just loaded
 *    at a multiple   of a power of two, which grows with the state so that an entry's cost does not
 *
 * INVARIANT  A digest depends only on what is saved, and not on the order of tables and fields. It
 *            leaves out what may differ without harm: the history of the documents and the record
 *            of a restore, which have the time at which each node was restored, and the token time
 *            and the revoked tokens, which a site without clients does not save.
 * FORM       Only digests of the same form are compared. A release that hashes a state differently
 *            must raise META_DIGEST_FORM.
 * Memory     A snapshot of the clients, so that only those that have changed are hashed again.
 * Thread     Worker 0.
 */
#ifndef NODE_CLUSTER_META_META_DIGEST_H
#define NODE_CLUSTER_META_META_DIGEST_H

#include "client/common/protocol/access.h"

struct meta;

enum { META_DIGEST_FORM = 1, META_DIGEST_KEPT = 256 };

struct meta_digest {
    uint32_t form;  /* 0: there is no digest. */
    uint64_t index; /* The last entry that was applied. */
    uint64_t hash;  /* It has 63 bits, like an integer in JSON. */
};

/** The part of a struct meta that this module keeps. It is valid when zeroed. */
struct meta_digests {
    struct meta_digest ring[META_DIGEST_KEPT];
    uint32_t newest;       /* An index of `ring`. */
    uint64_t polled_index; /* The applied index at the last meta_digest_poll(). */
    struct access clients; /* Owned. The clients at the last digest. */
    uint64_t clients_hash; /* The sum of their hashes. */
};

/** The state has been loaded: forget the digests of the former one. */
void meta_digest_reset(struct meta *meta);
/** An entry has been applied. */
void meta_digest_applied(struct meta *meta);
/** Return the newest digest, or none while the replica does not run. Call this once a second. */
struct meta_digest meta_digest_poll(struct meta *meta);

enum meta_digest_verdict { META_DIGEST_UNKNOWN, META_DIGEST_SAME, META_DIGEST_DIFFERENT };

/** Compare the digest of another replica with this one's for the same index, if it has one. */
enum meta_digest_verdict meta_digest_compare(const struct meta *meta, struct meta_digest other);

#endif
