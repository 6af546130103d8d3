/*
 * invitation_token.h - the text that a person carries from `cluster invite` to `join`.
 *
 *    "mrj_", then in base64url:   size | version | kind | secret | site | CRC-32C
 *
 * Tokens pass through terminals, chats and mail, so white space is ignored everywhere. Every
 * version has the size and the checksum in these places. The checksum leaves out the size, which
 * lets the parser tell an incomplete token from a mistyped one, and both from a newer one.
 *
 * Errors   No message quotes the text, which is a secret.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_INVITATION_TOKEN_H
#define CLIENT_COMMON_PROTOCOL_INVITATION_TOKEN_H

#include "client/common/protocol/invitation.h"

enum {
    INVITATION_TOKEN_VERSION = 1,
    INVITATION_SECRET_SIZE = 16,
    INVITATION_TOKEN_TEXT_MAX = 1024, /* Characters, not counting white space. */
};

struct invitation_token {
    enum invitation_kind kind;
    uint8_t secret[INVITATION_SECRET_SIZE];
    struct invitation_site site;
};

/** Append the text, without a NUL. */
void invitation_token_format(const struct invitation_token *token, struct bytes *out);

/**
 * Parse untrusted text. On failure `ret_token` is undefined.
 *
 * Errors  ERR_END: it is incomplete, so a prompt may read another line; ERR_INVALID: it is
 *         mistyped, or no invitation; ERR_VERSION: a newer release made it
 */
MUST_CHECK enum err invitation_token_parse(struct slice text, struct invitation_token *ret_token);

#endif
