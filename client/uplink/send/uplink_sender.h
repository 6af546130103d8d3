/*
 * uplink_sender.h - the decisions of an uplink: what to read, send, delete and save next.
 *
 *     uplink_sender_claim()  ->  uplink_sender_step(), target_wait(), ...  ->  uplink_sender_end()
 *
 * Each step does the first of these things that is due:
 *
 *     1  save a checkpoint that the target has settled               uplink_shard.h
 *     2  once a round, read a shard's mark and begin its live pass   uplink_plan.h
 *     3  forward a part of the oldest delete of a shard              uplink_delete.h
 *     4  send a page of live rows, unless the backlog is owed one
 *     5  send a page of the backlog
 *
 * Between pages, it has the center store a receipt for them (uplink_receipt.h).
 *
 * The shards take turns. A shard that fails is skipped for a while, and the others continue. An
 * error of the target ends the claim, and discards all progress that the marks do not have.
 *
 * All I/O and all times come from the source and the target, so a simulator can run this code
 * unchanged. uplink_sender.c has the invariants, and client/uplink/README.md the design.
 *
 * Thread   One.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_SENDER_H
#define CLIENT_UPLINK_SEND_UPLINK_SENDER_H

#include "client/uplink/send/uplink_plan.h"
#include "client/uplink/send/uplink_source.h"
#include "client/uplink/uplink_config.h"
#include "storage/base/clk.h"

#define UPLINK_VERIFY_EVERY_NS (NS_PER_S * 3600 * 24 * 7)

struct uplink_sender;

/** Create a sender, which borrows `config`, `source` and `target`. `seed` must differ between
 * senders. Returns NULL if there is no memory. */
struct uplink_sender *uplink_sender_new(const struct uplink_config *config,
                                        struct uplink_source *source, struct target *target,
                                        uint64_t seed);
void uplink_sender_free(struct uplink_sender *sender); /* NULL is allowed. */

/** Create any missing marks, so that the site shows the backlog even before the center is
 * reachable, and then claim the target. Errors: those of uplink_identity_claim(). */
MUST_CHECK enum err uplink_sender_claim(struct uplink_sender *sender);

/**
 * Do one piece of work. The target must be claimed.
 *
 * ret_wake_ns   The time to pass to target_wait() before the next step, or 0 to step again at once.
 * Errors        Those of the target and of uplink_identity_check(). Errors of the site's shards
 *               only appear in the status.
 */
MUST_CHECK enum err uplink_sender_step(struct uplink_sender *sender, uint64_t *ret_wake_ns);

/** Save the progress that the target has settled, and discard the rest. Call this before the next
 * claim. */
void uplink_sender_end(struct uplink_sender *sender);

/** Call this from the target's on_refusal. The next mark that is saved counts the skipped
 * values. */
void uplink_sender_refused(struct uplink_sender *sender, const struct target_refusal *refusal);

/** Call this from the target's on_rename, so that the center and the status report the new name. */
void uplink_sender_renamed(struct uplink_sender *sender, struct slice table, struct slice as);

enum uplink_doubt {
    UPLINK_NO_DOUBT,
    UPLINK_DOUBT_AGE,    /* The last verification was a week ago, or rows were repeated since. */
    UPLINK_DOUBT_TARGET, /* The center may lack rows, and no receipt says which. */
};

struct uplink_status {
    struct err_note site_error; /* The error of a shard that is failing now; ERR_OK if none is. */
    bool is_idle;               /* The marks count everything that was found as sent. */
    uint64_t lag_ns; /* How long ago the oldest live rows were found that no mark counts as sent. */
    uint64_t rows;   /* The total number of rows written to the target. */
    uint64_t deletes;                /* The total number of deletes forwarded. */
    uint64_t target;                 /* Changes with the center's identity. */
    enum uplink_doubt doubt;         /* Why the center should be verified now. */
    struct uplink_tables known;      /* UPLINK_DOUBT_TARGET does not concern these. */
    struct uplink_progress progress; /* What the target has acknowledged, as of this claim. */
    bool has_sources;                /* Its database gets rows from other sites. */
    bool has_token;           /* The center reports it when it has lost rows (uplink_identity.h). */
    uint64_t hours_different; /* Those that the last verification could not repair. */
    char error[MARK_TEXT_MAX + 1], notice[MARK_TEXT_MAX + 1]; /* From uplink_identity_describe(). */
};

void uplink_sender_status(struct uplink_sender *sender, struct uplink_status *ret_status);

/** The result of a complete verification. */
struct uplink_verified {
    uint64_t target;             /* Copied from the status when the verification began. */
    enum uplink_doubt doubt;     /* Copied from the same status. */
    int64_t began_ns;            /* The site's time when it began. */
    struct uplink_range *ranges; /* The ranges to send again. */
    uint32_t range_count;
    uint64_t hours_left; /* The hours that differ, and will also after the ranges are sent. */
    bool is_unsure; /* The center has values in those ranges, so more hours may go on differing. */
};

/** Repeat the ranges of a verification, and record that it was done. Returns false if some marks
 * are not loaded yet; call it again later. A result for another target is ignored. */
bool uplink_sender_verified(struct uplink_sender *sender, const struct uplink_verified *verified);

#endif
