/*
 * token_sweep.h - one pass over a site's tokens: what to record about them, and what to warn of.
 *
 * Each entry of the meta group makes every node rewrite its state. So a node records uses in
 * batches, and only as often as its budget allows:
 *
 *     a use of a token whose recorded use is    is recorded
 *     younger than a period (gate.h)            not at all
 *     older than a period                       by the first pass in each quarter of a period
 *     older than two periods, or missing        by the next pass, while there is credit
 *
 * Such an early pass takes a credit. There are TOKEN_SWEEP_CREDITS, and each quarter adds one.
 * The meta leader also records, at once, the expiries and the corrections of the token time.
 *
 * Memory   The notes of at most ACCESS_PAGE_MAX tokens, until the caller takes them.
 * Thread   One at a time. It reads no clock.
 */
#ifndef NODE_SITE_TOKENS_TOKEN_SWEEP_H
#define NODE_SITE_TOKENS_TOKEN_SWEEP_H

#include "client/common/protocol/access.h"
#include "node/site/tokens/token_clock.h"

enum {
    TOKEN_SWEEP_CREDITS = 16,
    TOKEN_SWEEP_SOON_S = 14 * 86400,  /* A token that expires within this time is reported... */
    TOKEN_SWEEP_IN_USE_S = 7 * 86400, /* ...if it was used within this one. */
};

/** Tokens that need attention, and the one of them that expires first. */
struct token_sweep_group {
    uint32_t count, expires_s;
    char client[ACCESS_NAME_MAX + 1];
};

struct token_sweep_result {
    struct token_sweep_group expiring, expired; /* Only those in use. */
    bool has_tokens, has_expiries;
};

/** Returns the last use on this node of the token at a position; 0: none. */
typedef uint32_t (*token_sweep_use_fn)(void *ctx, const struct access_client *client, uint32_t at);

/** A zeroed struct is valid, once `last_use` is set. */
struct token_sweep {
    token_sweep_use_fn last_use;
    void *ctx;

    bool is_running;
    bool has_entry;     /* An ACCESS_NOTE with `notes`, which may be empty, is to be sent now. */
    struct bytes notes; /* Owned. */
    struct token_sweep_result result; /* That of the last complete pass. */

    /* The remaining members are private. */
    char after[ACCESS_NAME_MAX + 1]; /* The last client that this pass has visited. */
    struct token_sweep_result partial;
    uint32_t note_count;
    uint32_t quarter;       /* That in which the last routine pass began. */
    uint32_t credits_taken; /* Below TOKEN_SWEEP_CREDITS, an early pass is allowed. */
    bool is_routine, has_uses, has_failed;
};

/** Whether a routine pass is due. Nodes that begin it at once share one save. */
bool token_sweep_is_due(const struct token_sweep *sweep, uint32_t now_s, uint32_t period_s);

/** Visit the next few clients, beginning a pass if none is running. The token time must be known,
 * and `has_entry` false. */
void token_sweep_step(struct token_sweep *sweep, const struct access *access,
                      const struct token_clock *clock, uint32_t period_s, bool is_leader);

/** The entry has been applied, or has failed. Then the next pass finds its notes again. */
void token_sweep_sent(struct token_sweep *sweep, bool is_applied);

void token_sweep_fini(struct token_sweep *sweep);

#endif
