/*
 * model.h - a site and a center in memory, for the simulation of an uplink's sender.
 *
 *     model_site.c     shards with log indexes, merges, removals and marks: struct uplink_source
 *     model_center.c   shards with a fence, behind a link that delays and drops: struct target
 *     model_main.c     the events of a seed, two gateways without a lease, and the checks
 *
 * Each call of a sender passes through model_disturb(), where anything else may happen, including
 * steps of the other sender. A series has one field, and at most one row a second.
 */
#ifndef TESTS_SIM_UPLINK_MODEL_H
#define TESTS_SIM_UPLINK_MODEL_H

#include "client/uplink/send/uplink_sender.h"
#include "storage/base/rand.h"
#include "storage/block/removal.h"

enum {
    MODEL_TABLES = 3,
    MODEL_HOSTS = 4,
    MODEL_SERIES = MODEL_TABLES * MODEL_HOSTS, /* Numbered by table, then by host. */
    MODEL_START_S = 30,
    MODEL_SECONDS = 256,
    MODEL_SHARDS_MAX = 4,
    MODEL_WRITES_MAX = 512, /* Of one shard. */
    MODEL_PACKETS_MAX = 4096,
    MODEL_GATEWAYS = 2,
    MODEL_VALUES_MAX = 1 << 16,
};

struct model_write {
    uint64_t index;
    uint32_t series, second, value;
    bool begins_source; /* If false, it was merged into one segment with the write before it. */
    bool deleted;
};

struct model_shard {
    uint64_t applied;
    struct model_write writes[MODEL_WRITES_MAX];
    uint32_t write_count;
    struct mark mark; /* Its slices are not used. */
    uint8_t state[1024], deletes[256], removals[16384];
    size_t state_size, deletes_size, removals_size;
    uint64_t recorded; /* The removals after this log index are still pending. */
};

/* The value of each row; 0 if the row does not exist. */
struct model_rows {
    uint32_t at[MODEL_SERIES][MODEL_SECONDS];
};

/* A row or a delete on its way to one shard of the center. */
struct model_packet {
    uint64_t epoch, page;
    uint32_t shard;
    uint32_t series, second, value; /* With a delete, `value` is 0. */
    struct bytes removal;
    /* The center repeats the removal's condition instead of comparing its rows. */
    bool is_condition;
};

struct model_gateway {
    struct target target;
    struct uplink_source source;
    struct uplink_sender *sender;
    uint64_t epoch;
    bool broken; /* Its connection has lost a packet, or the center has refused one. */
    uint64_t lost_page;
    uint64_t kept; /* Rows that the center has kept of its current delete. */
    bool running;  /* One of its calls is on the stack. */
    bool verifying;
    struct uplink_verified verified;
    struct uplink_range ranges[MODEL_SECONDS];
};

struct model {
    struct rand random;
    bool calm;            /* The storm is over: nothing fails or changes any more. */
    bool refuses_deletes; /* The center rejects all deletes as too large. */
    bool without_fence;
    bool keeps_receipts; /* Otherwise the center is of an older release. */
    bool is_level_6;     /* The site puts bare tombstones into its marks. */
    const char *finding; /* A violation that the center has noticed as it happened. */
    uint64_t now_ns;
    struct uplink_config config;

    uint32_t shard_count;
    struct model_shard shards[MODEL_SHARDS_MAX];
    uint32_t cutoff_s; /* The site's retention cutoff in seconds; 0 if there is none. */
    uint64_t mark_writes;
    /* For each value, whether a forwarded delete has removed it at the site. */
    bool may_delete[MODEL_VALUES_MAX];
    struct model_rows pruned; /* The rows that were pruned, which the center may keep. */
    void (*before_set)(const struct mark *mark); /* May be NULL. */

    struct model_rows center;
    /* For each shard of the center, the last delete that it has applied from each shard of the
     * site. */
    struct model_receipts {
        uint64_t index[MODEL_SHARDS_MAX][MODEL_SHARDS_MAX];
        int64_t time_ns[MODEL_SHARDS_MAX][MODEL_SHARDS_MAX];
        struct target_receipt of_rows[MODEL_SHARDS_MAX];
    } receipts;
    uint32_t center_shards, generation;
    uint64_t epochs, fences[MODEL_SHARDS_MAX];
    struct model_packet packets[MODEL_PACKETS_MAX];
    uint32_t packet_count;
    uint64_t rows_sent, deletes_done;
    uint32_t highest_sent; /* The highest value that was sent. */

    struct model_gateway gateways[MODEL_GATEWAYS];
};

extern struct model model;
extern const char *const model_tables[MODEL_TABLES], *const model_hosts[MODEL_HOSTS];

static inline uint32_t model_below(uint32_t bound)
{
    return (uint32_t)rand_below(&model.random, bound);
}

/** Returns true with a probability of one in `times`, and never once the storm is over. */
static inline bool model_chance(uint32_t times)
{
    return !model.calm && model_below(times) == 0;
}

void model_disturb(void);

/* ---- The site ------------------------------------------------------------------------------ */

extern const struct uplink_source_ops model_site_ops;

uint32_t model_site_shard(uint32_t series);
/** Write the key of a series into 64 bytes. */
struct slice model_site_key(uint32_t series, char *buffer);
bool model_site_matches(const struct tombstone *tombstone, uint32_t series, uint32_t second);
void model_site_write(uint32_t series, uint32_t second, uint32_t value);
void model_site_delete(struct model_shard *shard, struct slice tombstone);
/** Merge two segments, or separate them again, as a replica would show them that has not merged
 * them yet. */
void model_site_merge(struct model_shard *shard);
void model_site_resend(struct model_shard *shard, int64_t from_ns, int64_t to_ns);
void model_site_rows(struct model_rows *ret_rows);

/* ---- The center ---------------------------------------------------------------------------- */

extern const struct target_ops model_center_ops;

/** Let one packet arrive, if there is any. */
void model_center_deliver(void);
/** Break a connection. Some of its packets are lost, and the others may arrive at any time. */
void model_center_cut(uint64_t epoch);
void model_center_drop_all(void);

#endif
