/*
 * gateway_share.h - whether a device or scrape target fills enough of its slots.
 *
 * A source that responds now and then is never silent for long, and may still miss most readings.
 * So each gap between two filled slots adds to a deficit, and each filled slot takes a third of its
 * length off, as in a leaky bucket. The deficit grows while over a quarter of the slots are missed,
 * for whatever reason:
 *
 *     a meter with slots of 1 s     ........xxxxxxx........xxxxxxx........xxxxxxx........
 *     its deficit in seconds               0       7      4       11     9       16  listed
 *
 * SPARSE   A source is listed from a deficit over 15 s until that is down to 10 s, which takes at
 *          most 30 s without a miss, or six slots. A slot counts for at most 5 s and a gap for at
 *          most 10 s, so no single gap is enough, however long the interval or the outage.
 * DOWN     A gap that has not ended is listed once its polls have failed for 10 s plus two slots,
 *          and until one succeeds. That is 12 s at an interval of 1 s, and never more than 20 s.
 * Memory   A zeroed struct is valid, and is that of a source that has just been started.
 * Thread   One at a time. It reads no clock: `now_ms` is steady time, which is never 0.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_SHARE_H
#define CLIENT_GATEWAY_GATEWAY_SHARE_H

#include "client/common/protocol/flow.h"
#include "storage/base/err.h"

struct gateway_share {
    int64_t filled_ns;    /* The site's time in the last filled slot; 0 if no gap begins there. */
    uint64_t failing_ms;  /* Since when all polls have failed, or 0. */
    uint64_t patience_ms; /* How long they may. */
    int64_t deficit_ns;
    bool is_sparse;
    bool is_off; /* Its last poll was excused. */
    /* Why a poll last failed. It is empty if none has since the deficit was last 0. */
    char failure[ERR_DETAIL_MAX];
};

/** Record that the slot which contains `time_ns` was filled. Slots are multiples of `every_ns`. */
void gateway_share_fill(struct gateway_share *share, int64_t every_ns, int64_t time_ns);

/** Record a poll that failed. */
void gateway_share_fail(struct gateway_share *share, int64_t every_ns, uint64_t now_ms,
                        const char *cause);

/** Record a poll that found the source switched off, as it may be. That gap does not count. Two
 * such polls in a row end its problem, since one timeout among invalid responses should not. */
void gateway_share_excuse(struct gateway_share *share);

/** Record that this gateway stops polling. The slots until its next success are not its gap. But
 * if it leaves a source that has just begun to fail, no gateway sees that gap end, so it counts in
 * full. */
void gateway_share_hand_over(struct gateway_share *share);

/** Whether all polls have failed for too long. */
bool gateway_share_is_down(const struct gateway_share *share, uint64_t now_ms);

/** Whether the source is a problem, because it is down or sparse. */
bool gateway_share_is_low(const struct gateway_share *share, uint64_t now_ms);

/** Make `flow` the record of a source whose share is low. `overload` and `relief` are the cause and
 * the remedy if its slots are missed although no poll fails. */
void gateway_share_describe(const struct gateway_share *share, uint64_t now_ms,
                            const char *overload, const char *relief, struct flow *flow);

#endif
