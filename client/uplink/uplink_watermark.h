/*
 * uplink_watermark.h - when an uplink tells its center its watermark (watermarks.h), and which.
 *
 * CHAINS   A site that is itself a center must also pass on the watermarks of its own sites. Their
 *          rows may have come late, so a list of those is sent only once the uplink has sent every
 *          row that the site had when the list was read. Until then, its own watermark waits too.
 * BUDGET   A watermark is sent after each round with rows, and otherwise after
 *          UPLINK_WATERMARK_IDLE_ROUNDS, which count as 10 s to about a minute. All of them
 *          together take at most UPLINK_WATERMARK_BYTES_PER_S.
 * Thread   One at a time. It does no I/O, and reads no clock.
 */
#ifndef CLIENT_UPLINK_UPLINK_WATERMARK_H
#define CLIENT_UPLINK_UPLINK_WATERMARK_H

#include "client/uplink/target/target_name.h"
#include "client/uplink/uplink_spans.h"

enum { UPLINK_WATERMARK_IDLE_ROUNDS = 6, UPLINK_WATERMARK_BYTES_PER_S = 200 };

/** A zeroed struct is valid. */
struct uplink_watermark {
    bool is_announced;  /* The present connection has carried one, if only 0. */
    int64_t sent_ms;    /* The last watermark that it has carried. */
    uint64_t sent_rows; /* The rows that the uplink had sent by then. */
    uint64_t sent_at_ms, paid_ms;
    struct bytes upstream; /* Owned: the list that waits, with the center's names for tags. */
    int64_t read_ns;       /* The site's time after that list was read; 0: there is none. */
};

/** What a sender knows now. */
struct uplink_watermark_state {
    struct uplink_progress progress;
    uint64_t rows;    /* The total that it has sent. */
    bool has_sources; /* The uplink's database gets rows from other sites. */
    int64_t every_ns;
    uint64_t now_ms; /* Monotonic. */
};

/** The uplink has a new connection, or ends. */
void uplink_watermark_reset(struct uplink_watermark *watermark);

/** Whether to read the site's own watermarks now, and pass them to the next function. */
bool uplink_watermark_needs_list(const struct uplink_watermark *watermark,
                                 const struct uplink_watermark_state *state);
/** Take the list for the uplink's database. `tag` is the uplink's. Those beyond
 * WATERMARKS_UPSTREAM_MAX are left out, the latest first. Errors: ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err uplink_watermark_take_list(struct uplink_watermark *watermark,
                                               struct slice list, const struct target_tag *tag,
                                               int64_t site_ns);

/** Decide whether to send a FRAME_PROGRESS now, and if so append its payload to `out`. */
bool uplink_watermark_next(struct uplink_watermark *watermark,
                           const struct uplink_watermark_state *state, struct bytes *out);

#endif
