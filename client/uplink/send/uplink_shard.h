/*
 * uplink_shard.h - the part of a sender that serves one shard: its working copy of the mark.
 *
 *     the mark --load--> spans --pages are written--> checkpoint --they are settled--> the mark
 *
 * `spans` advances as soon as a page is written, so it runs ahead of the target's acknowledgments
 * and cannot be saved as it is. A *checkpoint* is a copy of it that waits until the pages written
 * before it are settled. The mark thus never counts a row as sent that the target lacks.
 *
 * Owner     The center's fence stops the rows of an earlier sender, but that sender may still hold
 *           an acknowledgment and advance the mark with it. A sender therefore saves the mark with
 *           a new `owner` before it sends or deletes anything for the shard. That changes the
 *           mark's version, so the earlier sender's compare-and-set fails.
 * Conflict  If somebody else has changed the mark, the working copy is dropped and loaded again.
 * Thread    The sender's.
 */
#ifndef CLIENT_UPLINK_SEND_UPLINK_SHARD_H
#define CLIENT_UPLINK_SEND_UPLINK_SHARD_H

#include "client/uplink/send/uplink_receipt.h"
#include "client/uplink/uplink_config.h"
#include "client/uplink/uplink_spans.h"
#include "storage/base/rand.h"
#include "storage/block/removal.h"

/** The state that all shards of a sender share. */
struct uplink_shared {
    struct uplink_source *source;       /* Borrowed. */
    const struct uplink_config *config; /* Borrowed. */
    struct uplink_receipt receipt;
    struct mark_key key;
    bool wants_deletes, wants_pruning;
    bool can_verify;
    uint64_t target;    /* The value for uplink_spans.target; never 0 during a claim. */
    struct rand random; /* Generates the values of uplink_spans.owner. */
    /* The value for uplink_spans.history. It combines the source's history with the takeover that
     * the center has reported. */
    uint64_t history;
    /* Values that were skipped. They go into the next mark that is saved, so the count is durable
     * no later than the position that skips them. */
    struct mark_gap refused;
    char refusal[MARK_TEXT_MAX + 1];
};

/** The changed tables of a pass, which are listed only once. */
struct uplink_list {
    struct changes_range range; /* Its `storage` is NULL if there is no list. */
    struct changes_tables tables;
};

/** To initialize it, zero it and set the first two members. */
struct uplink_shard {
    struct uplink_shared *shared;
    uint32_t index;          /* The shard's number at the site. */
    bool loaded;             /* If false, the members below are not valid. */
    bool owned;              /* This sender has saved the mark since it loaded it. */
    bool changed;            /* `spans` has progress that is in no checkpoint yet. */
    bool urgent;             /* That progress should be saved without the usual delay. */
    struct mark_reply reply; /* The mark as it was last seen. */
    struct reader deletes;   /* The mark's tombstones, from the first that may not be done. */
    struct reader removals;  /* The mark's removals, from the first that may not be done. */
    /* The saved mark does not yet account for what the target has lost. */
    bool has_unsaved_loss;
    uint64_t saved_deleted; /* The value of uplink_spans.deleted in the saved mark. */
    /* The uplink had sent nothing when the deletes up to this log index were made. */
    uint64_t unsent_upto;
    /* The highest log index that any span has had. A pass that ended at a lower one could send an
     * old version of a value whose new version the mark counts as sent. */
    uint64_t highest;
    /* When live rows were first found that are in no checkpoint yet; 0 if there are none. */
    uint64_t listed_ns;
    struct {
        bool open;
        uint64_t page;      /* The checkpoint may be saved once this page is settled. */
        uint64_t taken_ns;  /* When it was taken. This stays set after it is saved. */
        uint64_t listed_ns; /* The value of listed_ns above when it was taken. */
        uint64_t deleted;
        /* Only the ranges and the state are set. The latter borrows from `state`. */
        struct mark mark;
        struct bytes state;
    } checkpoint;
    struct uplink_list live_list, backlog_list;
    struct uplink_spans spans;
};

void uplink_shard_fini(struct uplink_shard *shard);

/** Create the mark if it does not exist, and set whether it collects deletes. This needs no
 * claim. */
MUST_CHECK enum err uplink_shard_prepare(struct uplink_shard *shard);

/** Read the mark, load it if it is not loaded or has changed, and clear the deletes that are
 * done. */
MUST_CHECK enum err uplink_shard_poll(struct uplink_shard *shard);
/** Read a loaded mark again, only to see its latest deletes. A conflict is ERR_SEQUENCE. */
MUST_CHECK enum err uplink_shard_refresh(struct uplink_shard *shard);

/** Record that the target has been verified, so that nothing of it is suspect. */
void uplink_shard_trust(struct uplink_shard *shard);

/** Become the mark's owner, unless this sender already is. A conflict is ERR_SEQUENCE. */
MUST_CHECK enum err uplink_shard_own(struct uplink_shard *shard);

/** Take a checkpoint of `spans`, to be saved once `page` is settled. No checkpoint may be open.
 * Errors: ERR_NO_MEMORY. */
MUST_CHECK enum err uplink_shard_checkpoint(struct uplink_shard *shard, uint64_t page,
                                            uint64_t now_ns);
/** Save the open checkpoint, whose page must be among the `settled` ones. A conflict is
 * ERR_SEQUENCE. After any other error, the checkpoint stays open. */
MUST_CHECK enum err uplink_shard_save(struct uplink_shard *shard, uint64_t settled);

/** Find the oldest delete that is not done, and return false if there is none. `ret_bytes` may be
 * NULL. Both results are borrowed until the next request for this mark. A bare tombstone of level 6
 * is returned as an incomplete removal without bytes. */
bool uplink_shard_delete(struct uplink_shard *shard, struct removal *ret_removal,
                         struct slice *ret_bytes);
/** Whether the uplink's `deletes` setting forwards this delete. The mark may have collected it
 * under an earlier setting. */
bool uplink_shard_forwards(const struct uplink_shard *shard, const struct removal *removal);
/** Note that the center keeps rows of a delete. The next mark that is saved counts it. */
void uplink_shard_refuse(struct uplink_shard *shard, const struct removal *removal,
                         const char *why);

#endif
