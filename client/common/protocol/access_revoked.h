/*
 * access_revoked.h - the tokens that a site has revoked last.
 *
 * The file of an enrollment still has the token of a device that was stolen later. Registering that
 * file again must not admit the thief, so the site remembers the start of each revoked hash.
 *
 *     list   ACCESS_REVOKED_SIZE bytes of each hash, the oldest first
 *
 * LIMITS   Once there are ACCESS_REVOKED_SPARE more of them than clients, each new one replaces the
 *          oldest. So a site can revoke all its tokens at once, and forgets none of them.
 * REPLICAS What is kept depends only on the saved state and the later changes.
 * Errors   After ERR_NO_MEMORY, the caller discards the struct.
 * Thread   That of the struct access.
 */
#ifndef CLIENT_COMMON_PROTOCOL_ACCESS_REVOKED_H
#define CLIENT_COMMON_PROTOCOL_ACCESS_REVOKED_H

#include "client/common/protocol/access.h"

enum {
    ACCESS_REVOKED_SIZE = 8,
    ACCESS_REVOKED_SPARE = 4096,
    ACCESS_REVOKED_MAX = ACCESS_CLIENTS_MAX + ACCESS_REVOKED_SPARE,
};

/** Whether a token is remembered. `hash` has at least ACCESS_REVOKED_SIZE bytes. */
bool access_revoked_has(const struct access *access, const uint8_t *hash);

/** Remember the tokens that the snapshot `before` has, and `access` lacks. ERR_NO_MEMORY. */
MUST_CHECK enum err access_revoked_follow(struct access *access, const struct access *before);
void access_revoked_clear(struct access *access);

/** Append the list. */
void access_revoked_put(const struct access *access, struct bytes *out);
/** ERR_INVALID unless these untrusted bytes are a list. */
MUST_CHECK enum err access_revoked_check(struct slice list);
/** Remember exactly the tokens of a valid list, in which a repeat is skipped. ERR_NO_MEMORY. */
MUST_CHECK enum err access_revoked_replace(struct access *access, struct slice list);
/** The same for untrusted bytes: a u32 with the size of a list, and the list. Also ERR_CORRUPT. */
MUST_CHECK enum err access_revoked_get(struct reader *reader, struct access *access);

#endif
