/*
 * payload_preview.h - finds the series that the queued messages of a source will have to read, so
 * that they are read together with the one that it waits for (payload_history.h).
 *
 * The messages go through a decoder of their own, which leaves the doubts of the real one alone.
 * The result is only a hint: a series that is missed is read in its turn.
 *
 * LIMITS  A preview ends at PAYLOAD_PREVIEW_MAX series, after PAYLOAD_PREVIEW_IDLE_MAX consecutive
 *         messages that add none, and at 512 KiB of text. It skips other databases, and Sparkplug
 *         messages, whose rows depend on the births before them.
 * Memory  A decoder, which may use 1 MiB for a message during the call.
 * Thread  One at a time.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_PREVIEW_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_PREVIEW_H

#include "client/common/payload/payload_history.h"

enum { PAYLOAD_PREVIEW_MAX = 2048, PAYLOAD_PREVIEW_IDLE_MAX = 64 };

struct payload_preview;

/** The numbered messages of a source. All members are borrowed. */
struct payload_preview_queue {
    /* Get a message, which is valid until the next call. False: the preview ends here. */
    bool (*peek)(void *ctx, uint64_t number, struct payload_message *ret_message);
    void *ctx;
    const struct payload_rules *rules;
    struct slice database; /* As the rule of the waiting message names it. */
};

/** NULL: there is no memory. */
struct payload_preview *payload_preview_new(void);
/** NULL is allowed. */
void payload_preview_free(struct payload_preview *preview);

/** Extend the chain of `history` by about `bytes_max` at most, for the messages from `first` on.
 * Returns the number of the first message that is not covered. */
uint64_t payload_preview_extend(struct payload_preview *preview, struct payload_history *history,
                                const struct payload_preview_queue *queue, uint64_t first,
                                size_t bytes_max);

#endif
