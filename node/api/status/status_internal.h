/*
 * status_internal.h - what the files of the status call in each other.
 *
 * A function that ends with _gather adds its subject to the facts. One that ends with _json returns
 * that member of the status, which the caller owns; NULL: no memory. One that ends with _metrics
 * appends the same subject in the text format of Prometheus.
 *
 * Thread   Any worker, except where a function says otherwise.
 */
#ifndef NODE_API_STATUS_STATUS_INTERNAL_H
#define NODE_API_STATUS_STATUS_INTERNAL_H

#include "node/api/status/problem_flow.h"
#include "node/api/status/status.h"
#include "node/api/status/status_facts.h"
#include "node/site/config/config_gateways.h"

/** On worker 0, every second: renew the rates in the facts, and publish them. */
void status_rates_measure(struct status_facts *facts, uint64_t elapsed_ms);
struct status_rates status_rates_last(void);

/** The facts must already have the groups, the address and the site. */
void status_history_gather(struct node *node, struct status_facts *facts);

void status_tls_gather(const struct worker *worker, struct status_facts *facts);
json_t *status_tls_json(const struct status_tls *tls);
void status_tls_metrics(const struct status_tls *tls, struct bytes *out);

void status_settings_gather(const struct node *node, struct status_facts *facts);
json_t *status_settings_json(const struct status_facts *facts);
void status_settings_metrics(const struct status_facts *facts, struct bytes *out);
/** Write "node 1" or "nodes 1, 2". `count` is not 0. */
void status_name_nodes(const uint64_t *servers, uint32_t count,
                       char ret_text[STATUS_NODES_TEXT_SIZE]);

void status_documents_gather(const struct worker *worker, struct status_facts *facts);
json_t *status_documents_json(const struct worker *worker, const struct status_facts *facts,
                              bool is_admin);
void status_documents_metrics(const struct status_facts *facts, struct bytes *out);

/** On worker 0, every 100 ms: poll the shards for their uplinks, if it is time. */
void status_uplinks_tick(struct worker *worker, uint64_t now_ms);
void status_uplinks_gather(const struct node *node, struct status_facts *facts);

/* ---- Tasks. They report their own problems, so only a request reads their figures. ----------- */

json_t *status_backups_json(bool is_admin);
void status_backups_metrics(struct bytes *out);

json_t *status_mqtt_json(const struct worker *worker, bool is_admin);
void status_mqtt_metrics(const struct worker *worker, struct bytes *out);

json_t *status_rollups_json(const struct node *node);
void status_rollups_metrics(const struct node *node, struct bytes *out);
/** Pass the records of the continuous queries to `take`, with `process` for those whose losses
 * this leader counts. */
void status_rollups_flows(const struct node *node, uint64_t process, config_gateways_flow_fn take,
                          void *ctx);

json_t *status_rules_json(void);
void status_rules_metrics(struct bytes *out);
/** The number of rules that this node has loaded. */
uint32_t status_rules_count(void);
/** Add a finding for each rule file that this node has not loaded. */
void status_rules_add_files(struct problem_origin *origin);

/* ---- Problems -------------------------------------------------------------------------------- */

/** On worker 0: add the findings on a restore and on a moved disk. `now_s` is the Unix time. */
void status_credentials_add(const struct worker *worker, int64_t now_s, json_t *list);
/** On worker 0, every second: add a finding if this node's metadata differs from the others'. */
void status_digest_add(const struct node *node, json_t *list);

/** On worker 0, every second: update the list of problems. Returns this node's findings, which the
 * caller owns. */
json_t *status_problems_tick(struct worker *worker, const struct status_facts *facts);
json_t *status_problems_json(struct worker *worker, const struct status_facts *facts,
                             const struct access_key *key);
void status_problems_metrics(const struct status_facts *facts, struct bytes *out);

/** On worker 0, every second: send this node's report to all nodes. */
void status_share_send(struct worker *worker, const struct status_facts *facts);

#endif
