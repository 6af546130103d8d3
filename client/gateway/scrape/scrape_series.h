/*
 * scrape_series.h - turns the scrapes of one target into samples, as Prometheus does.
 *
 * LABELS     Each series gets the target's labels. One of its own with the same name is renamed to
 *            exported_NAME.
 * REPORT     Every scrape adds `up` and the four scrape_* series.
 * FAILURE    A response that is malformed, or has more than `samples_max` samples, counts as a
 *            whole: none of its samples is stored, and `up` is 0.
 * STALENESS  A series of the previous scrape that is missing now gets a staleness marker, unless it
 *            had its own timestamp.
 * LEFT OUT   Other faults cost only their sample, which is counted: a duplicate, an implausible
 *            timestamp, labels that no series can have, and a new series or name beyond the limits.
 * STALLED    A target has stalled if it responds, and has had samples, but no new one for 30 s plus
 *            two intervals. Some exporters refresh their timestamps less often than they are
 *            scraped, so the interval is the last one between new samples, up to ten minutes.
 * Memory     The keys of up to `series_max` series, at most 512 bytes for each on average. Those
 *            that are missing are forgotten once a day.
 * Thread     One at a time.
 */
#ifndef CLIENT_GATEWAY_SCRAPE_SCRAPE_SERIES_H
#define CLIENT_GATEWAY_SCRAPE_SCRAPE_SERIES_H

#include "client/gateway/scrape/scrape_config.h"
#include "storage/block/key_map.h"

/** The bits of the NaN that ends a series in PromQL. */
#define SCRAPE_STALE_BITS UINT64_C(0x7ff0000000000002)

/** The series that a target has had. A zeroed struct is empty and valid. */
struct scrape_series {
    struct block_arena arena;
    struct key_map keys, names;
    struct scrape_entry *entries; /* Owned: one for each of `keys`. */
    uint32_t capacity;
    uint64_t successes; /* The number of scrapes that have succeeded. */
    int64_t since_ns;   /* When missing series were last forgotten. */
    int64_t fresh_ns;   /* The last scrape that had a new sample, or 0. */
    int64_t pause_ns;   /* From the one before it to that one, or 0. */
};

/** Where samples go. */
struct scrape_sink {
    void (*put)(void *ctx, const struct key_parts *series, int64_t time_ns, uint64_t bits);
    void *ctx;
};

struct scrape_response {
    int64_t time_ns; /* The timestamp of its samples. It differs from the previous one. */
    uint64_t duration_ns;
    struct err_note result; /* Whether the request has succeeded. */
    bool is_unreachable;    /* It has failed because nothing took the connection. */
    struct slice body;
};

struct scrape_outcome {
    bool is_up, has_stalled;
    uint32_t stored, left_out;    /* Samples of the response. */
    char problem[ERR_DETAIL_MAX]; /* Why it failed, or left out the first sample; or "". */
};

void scrape_series_fini(struct scrape_series *series);

/** Pass the samples of one scrape to the sink. */
void scrape_series_store(struct scrape_series *series, const struct scrape_job *job,
                         const struct scrape_target *target, const struct scrape_response *response,
                         struct scrape_sink sink, struct scrape_outcome *ret_outcome);

/** End all series with a staleness marker, because the target is no longer scraped. */
void scrape_series_end(struct scrape_series *series, int64_t time_ns, struct scrape_sink sink);

#endif
