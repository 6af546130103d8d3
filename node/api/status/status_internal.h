/*
 * status_internal.h - the figures that appear both in the status and in the metrics.
 *
 * Thread   Any worker.
 */
#ifndef NODE_API_STATUS_STATUS_INTERNAL_H
#define NODE_API_STATUS_STATUS_INTERNAL_H

#include <jansson.h>

#include "client/common/monitoring/problem_flow.h"
#include "node/api/status/status.h"
#include "node/site/config/config_gateways.h"

/** Resident memory in bytes: the total, and the part in mapped files, which can be reclaimed. */
struct status_resident {
    uint64_t all, files;
};
struct status_resident status_resident(void);

double status_cpu_seconds(void);
double status_uptime_seconds(const struct node *node);

/** Copy the latest snapshot of a group. If this node has no replica, the store's figures are
 * zero. */
struct board_group status_group(struct node *node, uint32_t group);
/** The ID of the node that leads a group, or 0 if it is unknown. */
uint64_t status_leader(const struct node *node, uint32_t group);
/** Whether this node has a replica of a group, or votes in it without one, as an arbiter does. */
bool status_is_member_of(const struct node *node, uint32_t group);
/** Whether it is such a member, and has all but the newest entries. */
bool status_has_caught_up(struct node *node, uint32_t group);
/** Whether it has caught up in every group of which it is a member. */
bool status_all_caught_up(struct node *node);
/** The points applied to all replicas on this node. */
uint64_t status_points(struct node *node);
/** The number of voters in the group that has the fewest. */
uint32_t status_voters(struct node *node);
/** The number of shards whose last seal on this node failed. */
uint32_t status_seals_failing(const struct node *node);
/** Bytes written to files per byte of logged entries since startup, or 0 before the first entry. */
double status_amplification(const struct node *node);

/** For how many seconds a group that this node leads has had entries, and has committed none. */
uint32_t status_commit_wait_s(void);
/** Whether the process has recently been unable to open a file or to accept a connection. */
bool status_lacks_descriptors(const struct node *node);

/** Bytes that the process has written to files, as of the last second. */
struct status_written {
    uint64_t total;
    uint64_t per_day; /* 0 during the first minute: see wear.h. */
};
struct status_written status_written(void);

#define STATUS_UNKNOWN INT64_MIN

/** The space on the data directory's disk, as of the last second. Each may be STATUS_UNKNOWN. */
struct status_space {
    int64_t free_bytes;
    int64_t growth_per_day; /* The bytes by which the free space shrinks: see wear.h. */
};
struct status_space status_space(void);

/** The TLS mode, our certificate, the time used and all problems. The caller owns the result. */
json_t *status_tls_json(const struct worker *worker);
/** Why the last attempts to connect to other nodes have failed, with or without TLS. */
json_t *status_tls_peer_failures(const struct node *node);
/** Append the same as metrics. A node without a certificate has none. */
void status_tls_metrics(const struct node *node, struct bytes *out);

/** The member "settings_differ" of the status. The caller owns the result. */
json_t *status_settings_json(const struct node *node);
void status_settings_metrics(const struct node *node, struct bytes *out);

/** The member "documents" of the status. The caller owns the result. */
json_t *status_documents_json(const struct worker *worker, bool is_admin);
/** Only its members "errors" and "ignored". */
json_t *status_documents_faults_json(const struct worker *worker, bool is_admin);
void status_documents_metrics(const struct node *node, struct bytes *out);

/** The member "quotas" of the status. The caller owns the result. */
json_t *status_quotas_json(const struct node *node, bool is_admin);
void status_quotas_metrics(const struct node *node, struct bytes *out);

/** The member "mqtt" of the status, which is null if MQTT is off. The caller owns the result. */
json_t *status_mqtt_json(const struct worker *worker, bool is_admin);
void status_mqtt_metrics(const struct worker *worker, struct bytes *out);

/** On worker 0, every 100 ms: poll the shards for their uplinks, if it is time. */
void status_uplinks_tick(struct worker *worker, uint64_t now_ms);
/** The member "uplinks" of the status. The caller owns the result. NULL: no memory. */
json_t *status_uplinks_json(const struct node *node);
void status_uplinks_metrics(const struct node *node, struct bytes *out);

/** The member "continuous_queries" of the status. The caller owns the result. */
json_t *status_rollups_json(const struct node *node);
json_t *status_discards_json(void);
void status_rollups_metrics(const struct node *node, struct bytes *out);
/** Pass the records of the continuous queries to `take`, with `process` for those whose losses
 * this leader counts. */
void status_rollups_flows(const struct node *node, uint64_t process, config_gateways_flow_fn take,
                          void *ctx);

/** A JSON string for a text that need not be UTF-8. */
static inline json_t *status_text_json(const char *text)
{
    return problem_text(text);
}

/* status_rules.c */
json_t *status_rules_json(void);
/** The number of rules that this node has loaded. */
uint32_t status_rules_count(void);
/** Add a finding for each rule file that this node has not loaded. */
void status_rules_add_files(struct problem_origin *origin);
void status_rules_metrics(struct bytes *out);

/** The members of the status in which problems are found, with nothing hidden. Those that `status`
 * has are shared with it; it may be NULL. The caller owns the result. */
json_t *status_json_facts(struct worker *worker, json_t *status);

/** On worker 0, every second: update the list of problems. Returns this node's findings, which the
 * caller owns. */
json_t *status_problems_tick(struct worker *worker);
/** The member "problems" for `status`. The caller owns the result. NULL: no memory. */
json_t *status_problems_json(struct worker *worker, const struct access_key *key, json_t *status);
void status_problems_metrics(struct worker *worker, struct bytes *out);

/** On worker 0, every second: add a finding if this node's metadata differs from the others'. */
void status_digest_add(const struct node *node, json_t *list);

enum { STATUS_NODES_TEXT_SIZE = MEMBERS_MAX * 24 };
/** Write "node 1" or "nodes 1, 2". `count` is not 0. */
void status_name_nodes(const uint64_t *servers, uint32_t count,
                       char ret_text[STATUS_NODES_TEXT_SIZE]);

/** On worker 0, every second: report the problems of this node's tasks to all nodes. */
void status_share_send(struct worker *worker, uint64_t now_ms);

#endif
