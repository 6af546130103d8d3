/*
 * status_facts.h - the one description of a node, from which its status, its metrics and its
 * problems are derived.
 *
 *                                           .--> status_figures.c --> JSON and metrics
 *     the node's modules --> status_facts --+
 *                                           '--> problem_status.h --> findings
 *
 * Worker 0 gathers the facts once a second, and any worker does so for a request. They hide
 * nothing, so whoever shows them must. docs/reference/status.md explains the members.
 *
 * INVARIANT  The facts do not change once they are gathered, except that status_rates.c renews
 *            `rates`. So a problem agrees with the figures beside it.
 * Owner      The structure owns its lists. A `const char *` is static, or a setting of the worker.
 * Thread     The worker that has gathered them, within one turn.
 */
#ifndef NODE_API_STATUS_STATUS_FACTS_H
#define NODE_API_STATUS_STATUS_FACTS_H

#include "client/common/monitoring/figure.h"
#include "client/common/monitoring/mark_status.h"
#include "client/common/monitoring/survey.h"
#include "client/common/net/identity.h"
#include "client/common/protocol/documents.h"
#include "node/api/status/status_site.h"
#include "node/cluster/health/address_watch.h"
#include "node/cluster/health/clock_watch.h"
#include "node/cluster/repair/scrub.h"
#include "node/worker/discards.h"
#include "node/worker/quota_status.h"
#include "node/worker/worker.h"
#include "replication/log/log_pace.h"

/** A list that is empty when it is zeroed. */
#define STATUS_LIST(type)         \
    struct {                      \
        type *items;              \
        uint32_t count, capacity; \
    }

#define STATUS_EACH(item, list)                                \
    for (const __typeof__(*(list).items) *item = (list).items; \
         (list).count > 0 && item < (list).items + (list).count; item++)

#define STATUS_ITEMS(list) FIGURE_LIST((list).items, (list).count)

/** Append an item to a list of the facts. Without memory, they become incomplete. */
#define STATUS_ADD(facts, list, item)                                                \
    (ARRAY_GROW((facts)->list.items, (facts)->list.capacity, (facts)->list.count, 4) \
         ? (void)((facts)->list.items[(facts)->list.count++] = (item))               \
         : (void)((facts)->is_incomplete = true))

#define STATUS_SET_TEXT(array, text) (void)snprintf(array, sizeof(array), "%s", text)

enum { STATUS_NODES_TEXT_SIZE = MEMBERS_MAX * 24 };

struct status_text {
    char text[OPTIONS_PATH_MAX];
};

/** A Raft group. Its snapshot is up to 100 ms old. */
struct status_group {
    struct board_group snapshot; /* Without a replica on this node, the store's figures are zero. */
    uint32_t number, shard;
    uint64_t leader; /* 0: none is known. */
    uint64_t age_ms;
    bool is_hosted, is_led;
    bool has_caught_up; /* This node is a member, and has all but the newest entries. */
    char chain[sizeof "0123456789abcdef"];
};

/** What worker 0 measures from one second to the next. */
struct status_rates {
    uint64_t points_per_s;
    uint64_t written_bytes, written_per_day; /* See wear.h. */
    int64_t growth_per_day;                  /* Of the used disk space, or FIGURE_UNKNOWN. */
    uint32_t commit_wait_s; /* For how long a group that this node leads has failed to commit. */
};

struct status_memory {
    uint64_t resident_bytes, peak_bytes, file_bytes, anon_bytes, limit_bytes, site_limit_bytes;
    uint64_t names_bytes, names_limit_bytes;
    bool is_short, names_are_low;
};

struct status_disk {
    const char *speed;
    bool is_slow, is_full, site_is_full, reads_hang;
    uint32_t delay_us, seals_failing, compactions_failing;
    int64_t free_bytes, size_bytes; /* Both may be FIGURE_UNKNOWN. */
};

struct status_log {
    struct log_stats stats;
    uint64_t stored_bytes; /* The log records, segments, catalogs and manifests written so far. */
    double amplification;
    struct log_pace_state pace;
    uint64_t budget_per_day, burst_bytes;
    bool is_paced;
    double interval_s;
};

struct status_clock {
    struct clock_state state;
    const char *source;
    bool is_unknown, retention_waits;
    int64_t unix_ms, skew_ms, retention_late_s;
    double skew_s;
};

struct status_tls_problem {
    uint64_t server; /* The owner of the certificate, or the node that rejects ours. */
    const char *reason, *action;
    bool is_critical;
    char detail[ERR_DETAIL_MAX];
};

/** It concerns only some clients of a managed node, so it leaves the node ready. */
struct status_tls_warning {
    const char *reason;
    char about[DOCUMENT_NAME_MAX + 1], detail[ERR_DETAIL_MAX], action[ERR_DETAIL_MAX];
    bool is_critical;
};

struct status_tls {
    bool is_on, is_managed;
    const char *mode;
    char identity[IDENTITY_URI_MAX + 1], serial[48];
    int64_t begins_s, expires_s, now_s;
    struct {
        struct status_tls_problem items[MEMBERS_MAX + 3]; /* The most urgent comes first. */
        uint32_t count;
    } problems;
    STATUS_LIST(struct status_tls_warning) warnings;
};

struct status_peer_failure {
    uint64_t server;
    bool is_outdated; /* It runs, but is refused for its release. */
    char detail[ERR_DETAIL_MAX];
};

/** A setting that must be equal on all nodes, and is not. */
struct status_difference {
    const char *setting;
    uint64_t servers[MEMBERS_MAX];
    uint32_t count;
    bool is_open; /* It lets clients in without credentials or TLS. */
    char detail[STATUS_NODES_TEXT_SIZE + ERR_DETAIL_MAX];
};

struct status_document_error {
    const char *document;
    char error[ERR_DETAIL_MAX];
    bool may_quote; /* A parser's error can quote the document. */
};

struct status_documents {
    uint64_t version;
    bool is_skipping, is_behind;
    STATUS_LIST(struct status_document_error) errors;
    /* The node's own values that stored ones override: its settings, and then its rule files. */
    STATUS_LIST(struct status_text) ignored;
    uint32_t ignored_settings;
};

struct status_quota {
    const char *kind;
    struct quota_usage usage;
    double ratio;
};

struct status_corrupt_file {
    int64_t shard; /* -1: it belongs to the log. */
    char file[64], what[ERR_DETAIL_MAX], state[ERR_DETAIL_MAX];
    double since_s;
};

struct status_rejoin {
    uint32_t group;
    const char *state;
    char what[ERR_DETAIL_MAX];
    uint64_t source, bytes_done, bytes_total;
};

struct status_standing {
    uint64_t server, entries;
    const char *state;
};

/** The restart history, and the advice that follows from it. */
struct status_history {
    bool is_shown; /* It is not in a site of one node that was never recovered. */
    const char *state;
    uint32_t generation, voters, stale_nodes, diverged_nodes;
    uint64_t whole_s;
    bool is_stuck;
    STATUS_LIST(struct status_standing) nodes;
    STATUS_LIST(uint32_t) lost_shards;
    STATUS_LIST(struct status_text) notes;
};

/** A reader whose unread rows were dropped with their database. */
struct status_dropped {
    const char *kind;
    struct discard discard;
};

struct status_facts {
    bool is_incomplete; /* Memory ran out. status_facts_new() returns no such facts. */
    uint64_t now_ms, server;
    const char *version, *name, *cluster, *site_name, *state;
    bool is_ready, founding_failed, awaits_shards, drain_persists, is_center, lacks_descriptors;
    bool groups_have_caught_up, has_caught_up; /* The latter also requires that none rejoins. */
    bool
        is_left_open; /* It listens on the network without authentication, and nobody chose that. */
    char ready_detail[ERR_DETAIL_MAX], refusal[ERR_DETAIL_MAX];
    uint32_t level, supported_level, workers, connections, connections_max, refused_peers, replicas;
    uint64_t points, default_retention_ms, removed_since_s;
    double uptime_s, cpu_s;

    struct status_rates rates;
    struct status_memory memory;
    struct status_quota quotas[QUOTA_STATUS_KINDS];
    struct status_disk disk;
    struct status_log log;
    struct status_clock clock;
    struct status_tls tls;
    struct status_documents documents;
    struct status_history history;
    struct scrub_status scrub;
    struct address_watch_status address;
    const char *address_state; /* NULL: the site is not managed, and `address` is zeroed. */

    struct status_group meta;
    STATUS_LIST(struct status_group) shards;
    STATUS_LIST(struct status_corrupt_file) corrupt_files; /* The first hundred. */
    STATUS_LIST(struct status_rejoin) rejoining;
    STATUS_LIST(struct status_peer_failure) peer_failures;
    STATUS_LIST(struct status_difference) differences;
    STATUS_LIST(struct status_dropped) dropped;
    struct mark_statuses uplinks;
    struct survey *survey;
    struct site_view *site; /* NULL: this node has no site map yet. */
};

/** Gather the facts, without waiting for another worker. NULL: no memory. */
struct status_facts *status_facts_new(struct worker *worker);
/** NULL is allowed. */
void status_facts_free(struct status_facts *facts);

#endif
