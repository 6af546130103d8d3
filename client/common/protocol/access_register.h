/*
 * access_register.h - gives clients the tokens that their devices already have, as after a restore.
 *
 * A batch is that of an enrollment. But it comes from an old file, so some of its tokens may have
 * been revoked or replaced since. Those are left out, and the response has a result for each token.
 *
 * INVARIANTS  No token is revoked, and no existing client or token changes its permissions or
 *             dates. A repeat changes nothing.
 * Thread      That of the struct access.
 */
#ifndef CLIENT_COMMON_PROTOCOL_ACCESS_REGISTER_H
#define CLIENT_COMMON_PROTOCOL_ACCESS_REGISTER_H

#include "client/common/protocol/access.h"

/* The numbers are sent. */
enum access_register_result {
    ACCESS_REGISTER_VALID = 0,
    ACCESS_REGISTER_EXPIRED = 1,
    ACCESS_REGISTER_REVOKED = 2,
    ACCESS_REGISTER_TAKEN = 3,    /* It belongs to another client. */
    ACCESS_REGISTER_REPLACED = 4, /* Its client has another token, or two. */
    ACCESS_REGISTER_RESULTS
};

/** As access_check_same(), but the client may have restrictions that the request does not mention,
 * so that one file can cover clients with different ones. */
MUST_CHECK enum err access_register_check(const struct access_info *client,
                                          const struct access_order *request);

/** For access_apply(), which discards `access` after an error. */
MUST_CHECK enum err access_register_apply(struct access *access,
                                          const struct access_order *request);

/** Append a u8 with the result for each token of a request that has just been applied. */
void access_register_put_results(const struct access *access, const struct access_order *request,
                                 struct bytes *out);

#endif
