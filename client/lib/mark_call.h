/*
 * mark_call.h - reads and changes marks from a client. mark_request.h has the rules.
 *
 *     struct mark_reply reply = {0};
 *     err = mark_call_get(m, shard, key, &reply);       reply.mark.version == 0: there is none
 *     reply.mark.ranges[0].since = upto;
 *     err = mark_call_set(m, shard, &reply.mark, &reply);          ERR_SEQUENCE: somebody else has
 *     mark_call_fini(&reply);                                      changed it; see reply.mark
 *
 * A key holds the storage name of its database, which client_policy_resolve() finds. Each call
 * blocks, and retries through changes of leader until the client's timeout.
 *
 * Thread   The caller's.
 */
#ifndef CLIENT_LIB_MARK_CALL_H
#define CLIENT_LIB_MARK_CALL_H

#include "storage/block/mark_request.h"

struct continuity;
struct millrace;

/** A decoded response. Zero it before its first use. A call replaces it on success and on a
 * conflict, and the request may borrow from its previous contents. */
struct mark_reply {
    struct mark_response response; /* mark_request_next() returns all marks, from the first on. */
    struct mark mark; /* The first mark, or mark_initial() of the request's key if there is none. */
    struct bytes bytes; /* Owned. The other members borrow from it. */
};

void mark_call_fini(struct mark_reply *reply);

/** Send any request. `reply` may be NULL. Errors: ERR_SEQUENCE for a conflict; ERR_TIMEOUT, after
 * which the change may or may not have been made; those of mark_request.h. */
MUST_CHECK enum err mark_call(struct millrace *m, const struct mark_request *request,
                              struct mark_reply *reply);

/** The same for a reader that holds log indexes. It adds the errors of continuity.h. */
MUST_CHECK enum err mark_call_within(struct millrace *m, struct continuity *continuity,
                                     const struct mark_request *request, struct mark_reply *reply);

MUST_CHECK enum err mark_call_get(struct millrace *m, uint32_t shard, struct mark_key key,
                                  struct mark_reply *reply);
/** Save a mark, provided that the stored one still has mark->version. */
MUST_CHECK enum err mark_call_set(struct millrace *m, uint32_t shard, const struct mark *mark,
                                  struct mark_reply *reply);
/** Remove a mark from all shards, whatever its version. */
MUST_CHECK enum err mark_call_remove(struct millrace *m, struct mark_key key);
/** Report the state of an uplink to the site, without writing to the log. Its marks must exist. */
MUST_CHECK enum err mark_call_report(struct millrace *m, struct mark_key key,
                                     const struct mark_report *report);

#endif
