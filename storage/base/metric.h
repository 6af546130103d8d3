/*
 * metric.h - the counters of this process, for GET /metrics.
 *
 * Each thread adds to a block of its own, so counting is a plain load, add and store (1 ns; a
 * shared counter costs 20 to 40 ns). A reader adds up the blocks of all threads.
 *
 *     thread 1   [ rows | syncs | ... | timers ]  --.
 *     thread 2   [ rows | syncs | ... | timers ]  --+-- metric_sum(), metric_write_prometheus()
 *     ended      [ rows | syncs | ... | timers ]  --'   kept, and continued by the next new thread
 *
 * A new metric is one row of a table below: identifier, kind, name, help. Names are
 * millrace_<subsystem>_<what or unit>; those of counters end in _total, those of times in _seconds.
 *
 * WHY HERE  The tables name things of higher layers. They are in one place because a metric's
 *           position in the block is a constant that way: counting needs no lookup, and no layer
 *           has to register anything at start. The rows also give /metrics its order.
 *
 * Thread    Any. A thread takes a block when it first counts and gives it back when it ends.
 */
#ifndef STORAGE_BASE_METRIC_H
#define STORAGE_BASE_METRIC_H

#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/slice.h"

/* counter: only grows. gauge: goes up by metric_add() and down by metric_sub(). */
#define METRIC_TABLE(X)                                                                            \
    X(METRIC_LOG_WRITES, counter, "millrace_log_writes_total", "Writes to the shared log")         \
    X(METRIC_LOG_SYNCS, counter, "millrace_log_syncs_total", "Fsyncs of the shared log")           \
    X(METRIC_LOG_BYTES, counter, "millrace_log_bytes_total", "Bytes written to the shared log")    \
    X(METRIC_LINK_TWINS, counter, "millrace_link_twins_total",                                     \
      "Connections refused because another process uses the same node.id")                         \
    X(METRIC_ADDRESS_CHANGES, counter, "millrace_address_changes_total",                           \
      "Times that this node has followed its machine to another address")                          \
    X(METRIC_LINK_SENT, counter, "millrace_link_sent_bytes_total", "Bytes sent to peers")          \
    X(METRIC_LINK_RECEIVED, counter, "millrace_link_received_bytes_total",                         \
      "Bytes received from peers")                                                                 \
    X(METRIC_TLS_REFUSED, counter, "millrace_tls_refused_total",                                   \
      "Connections refused for lack of TLS or of a valid certificate")                             \
    X(METRIC_ACCESS_DENIED, counter, "millrace_access_denied_total",                               \
      "Requests denied for lack of authentication or permission")                                  \
    X(METRIC_ACCESS_LIMITED, counter, "millrace_access_limited_total",                             \
      "Times that a client reached one of its limits")                                             \
    X(METRIC_JOIN_ADMITTED, counter, "millrace_join_admitted_total",                               \
      "Uses of invitations that this node has proposed as the meta leader")                        \
    X(METRIC_JOIN_REFUSED, counter, "millrace_join_refused_total", "Requests to join refused")     \
    X(METRIC_JOIN_LIMITED, counter, "millrace_join_limited_total",                                 \
      "Requests to join turned away because their address had failed too often")                   \
    X(METRIC_RAFT_ELECTIONS, counter, "millrace_raft_elections_total",                             \
      "Times that this node became the leader of a shard")                                         \
    X(METRIC_INGEST_ROWS, counter, "millrace_ingest_rows_total", "Rows acknowledged")              \
    X(METRIC_INGEST_REJECTED, counter, "millrace_ingest_rejected_rows_total",                      \
      "Rows rejected because of their content")                                                    \
    X(METRIC_INGEST_INEXACT, counter, "millrace_ingest_inexact_histograms_total",                  \
      "Exponential histograms with values outside the stored bounds, or too narrow for them")      \
    X(METRIC_OTLP_POINTS, counter, "millrace_otlp_points_total", "OTLP data points stored")        \
    X(METRIC_OTLP_REJECTED, counter, "millrace_otlp_rejected_points_total",                        \
      "OTLP data points and target_info rows rejected because of their content")                   \
    X(METRIC_OTLP_CONFLICTS, counter, "millrace_otlp_conflicts_total",                             \
      "OTLP data points that showed that several streams write to the same series")                \
    X(METRIC_OTLP_ROUNDED, counter, "millrace_otlp_rounded_points_total",                          \
      "OTLP integers beyond 2^53 that were rounded to the nearest float")                          \
    X(METRIC_OTLP_FAILED, counter, "millrace_otlp_failed_requests_total",                          \
      "OTLP requests that got an error that exporters do not retry, or whose client left")         \
    X(METRIC_QUOTA_REFUSALS, counter, "millrace_quota_refusals_total",                             \
      "Declarations of names, and blocks with new series, that this node refused at a quota")      \
    X(METRIC_MQTT_TAKEOVERS, counter, "millrace_mqtt_takeovers_total",                             \
      "MQTT connections that were closed because a newer one had the same client identifier")      \
    X(METRIC_MQTT_SUBSCRIPTIONS, counter, "millrace_mqtt_subscriptions_total",                     \
      "Subscriptions granted on mqtt.port, which get no messages")                                 \
    X(METRIC_MQTT_WILLS, counter, "millrace_mqtt_wills_total",                                     \
      "Wills of MQTT clients that were handled as messages")                                       \
    X(METRIC_MQTT_WILLS_LOST, counter, "millrace_mqtt_wills_lost_total",                           \
      "Wills dropped for lack of a permission or a database, or at shutdown")                      \
    X(METRIC_INGEST_REFUSED, counter, "millrace_ingest_refused_requests_total",                    \
      "Write requests that were told to retry later")                                              \
    X(METRIC_INGEST_DELAYED, counter, "millrace_ingest_delayed_requests_total",                    \
      "Write requests that were allowed to wait for others (log.commit_delay)")                    \
    X(METRIC_INGEST_GATHERED, counter, "millrace_ingest_gathered_rows_total",                      \
      "Rows that one worker passed to another, to share its block")                                \
    X(METRIC_MEMORY_REFUSED, counter, "millrace_memory_refused_total",                             \
      "Times that a write or a part of a query had to wait for memory")                            \
    X(METRIC_MEMORY_SPILLED, gauge, "millrace_memory_spilled_bytes",                               \
      "Bytes of unsealed entries spilled to disk for lack of memory")                              \
    X(METRIC_MEMORY_REPACKED, gauge, "millrace_memory_repacked_bytes",                             \
      "Bytes of unsealed rows copied into segments in memory, for faster queries")                 \
    X(METRIC_SEGMENT_SEALED, counter, "millrace_segment_sealed_total",                             \
      "Segments created by seals")                                                                 \
    X(METRIC_SEGMENT_DROPPED, counter, "millrace_segment_dropped_total",                           \
      "Segments dropped by retention (age or size) or with their database")                        \
    X(METRIC_DESCRIPTORS_LACKED, counter, "millrace_descriptors_lacked_total",                     \
      "Times that no file descriptor was immediately available")                                   \
    X(METRIC_SCRUB_FILES, counter, "millrace_scrub_files_total", "Files verified")                 \
    X(METRIC_SCRUB_BYTES, counter, "millrace_scrub_bytes_total", "Bytes read to verify files")     \
    X(METRIC_SCRUB_PASSES, counter, "millrace_scrub_passes_total",                                 \
      "Completed scrubs of all files")                                                             \
    X(METRIC_DAMAGE_FOUND, counter, "millrace_damage_found_total", "Corrupt files found")          \
    X(METRIC_DAMAGE_MENDED, counter, "millrace_damage_mended_total", "Corrupt files repaired")     \
    X(METRIC_REPLICA_COPIED_BYTES, counter, "millrace_replica_copied_bytes_total",                 \
      "Bytes of files received for new and rejoining replicas")                                    \
    X(METRIC_REPLICA_ADDED, counter, "millrace_replica_added_total",                               \
      "Replicas that started on this node from another node's snapshot")                           \
    X(METRIC_REPLICA_DROPPED, counter, "millrace_replica_dropped_total",                           \
      "Replicas that this node deleted after their removal from a Raft group")                     \
    X(METRIC_ARBITER_SINGLE_COPY, gauge, "millrace_arbiter_single_copy_shards",                    \
      "Shards with rows that only one data node has, and not this arbiter's log")                  \
    X(METRIC_LEASES, gauge, "millrace_leases",                                                     \
      "Leases of gateways that are in effect; 0 except on the meta group's leader")                \
    X(METRIC_LEASE_ACQUIRED, counter, "millrace_lease_acquired_total",                             \
      "Leases that this node granted to a new holder")                                             \
    X(METRIC_LEASE_REJECTED, counter, "millrace_lease_rejected_total",                             \
      "Requests for a lease that were rejected because the site has 1024 leases")                  \
    X(METRIC_SOURCES_REFUSED, gauge, "millrace_uplink_sources_refused",                            \
      "Uplinks of other sites that this one refuses: superseded, cloned, or in a cycle")           \
    X(METRIC_SOURCES_RENAMED, gauge, "millrace_uplink_sources_renamed",                            \
      "Uplinks of other sites with a field that is stored under another name")                     \
    X(METRIC_FLEET_SITES, gauge, "millrace_fleet_sites",                                           \
      "Uplinks of other sites that send to this one, or that it refuses")                          \
    X(METRIC_FLEET_SILENT, gauge, "millrace_fleet_sites_silent",                                   \
      "Uplinks of other sites that have been silent for too long; 0 except on the meta leader")    \
    X(METRIC_ROLLUP_ROUNDS, counter, "millrace_rollup_rounds_total",                               \
      "Rounds of continuous queries that this node completed")                                     \
    X(METRIC_ROLLUP_FAILURES, counter, "millrace_rollup_failures_total",                           \
      "Times that a continuous query failed, and was left for a retry")                            \
    X(METRIC_ROLLUP_WINDOWS, counter, "millrace_rollup_windows_total",                             \
      "Windows that continuous queries computed")                                                  \
    X(METRIC_ROLLUP_SKIPPED, counter, "millrace_rollup_skipped_windows_total",                     \
      "Changed windows that were skipped because retention had reached them")                      \
    X(METRIC_ROLLUP_ROWS, counter, "millrace_rollup_rows_total",                                   \
      "Rows that continuous queries wrote")                                                        \
    X(METRIC_ROLLUP_REJECTED, counter, "millrace_rollup_rejected_rows_total",                      \
      "Rows of continuous queries that their target rejected")                                     \
    X(METRIC_ROLLUP_CLEARS, counter, "millrace_rollup_clears_total",                               \
      "Times that a continuous query cleared windows after a delete")                              \
    X(METRIC_RAFT_CHANGES, counter, "millrace_raft_configuration_changes_total",                   \
      "Changes to the members of a Raft group that this node proposed as its leader")              \
    X(METRIC_SEGMENT_COMPACTED, counter, "millrace_segment_compacted_total",                       \
      "Segments merged into another by compaction")                                                \
    X(METRIC_SEGMENT_SPARED, counter, "millrace_segment_spared_total",                             \
      "Times that a segment was not rewritten because no delete affects it")                       \
    X(METRIC_LOGGED, counter, "millrace_storage_logged_bytes_total",                               \
      "Bytes of entries appended to the log")                                                      \
    X(METRIC_WRITTEN_SEALED, counter, "millrace_storage_sealed_bytes_total",                       \
      "Bytes of segments written by seals")                                                        \
    X(METRIC_WRITTEN_COMPACTED, counter, "millrace_storage_compacted_bytes_total",                 \
      "Bytes of segments written by compaction")                                                   \
    X(METRIC_WRITTEN_CATALOG, counter, "millrace_storage_catalog_bytes_total",                     \
      "Bytes of series catalogs written")                                                          \
    X(METRIC_WRITTEN_MANIFEST, counter, "millrace_storage_manifest_bytes_total",                   \
      "Bytes of manifests written")                                                                \
    X(METRIC_LAST_KNOWN, counter, "millrace_query_last_known_total",                               \
      "Per-shard last-value queries served without a scan")                                        \
    X(METRIC_QUERY_CANCELED, counter, "millrace_query_canceled_total",                             \
      "Queries that the client abandoned or canceled")                                             \
    X(METRIC_QUERY_OPEN, gauge, "millrace_query_open",                                             \
      "InfluxQL and Prometheus queries in flight")                                                 \
    X(METRIC_QUERY_WAITING, gauge, "millrace_query_waiting",                                       \
      "Scans of queries that are waiting for a thread")                                            \
    X(METRIC_QUERY_REFUSED, counter, "millrace_query_refused_total",                               \
      "Queries rejected because too many were waiting")                                            \
    X(METRIC_QUERY_STALLED, counter, "millrace_query_stalled_total",                               \
      "Queries aborted because the client did not read the response")                              \
    X(METRIC_QUERY_ROUNDS, counter, "millrace_query_schema_rounds_total",                          \
      "Times that a query needed the leader of the meta group")                                    \
    X(METRIC_QUERY_STEPS, counter, "millrace_query_thread_steps_total",                            \
      "Steps of queries that ran on a query thread instead of a worker")                           \
    X(METRIC_PROMQL_QUERIES, counter, "millrace_promql_queries_total", "PromQL queries over HTTP") \
    X(METRIC_PROMQL_FAILED, counter, "millrace_promql_failed_total",                               \
      "Requests to the Prometheus query API that were answered with an error")                     \
    X(METRIC_PROMQL_PUSHED, counter, "millrace_promql_pushdowns_total",                            \
      "PromQL selectors that the shards evaluated")                                                \
    X(METRIC_PROMQL_FETCHED, counter, "millrace_promql_raw_loads_total",                           \
      "PromQL selectors whose samples the shards sent to the coordinating node")                   \
    X(METRIC_QUERY_PAUSED, counter, "millrace_query_paused_milliseconds_total",                    \
      "Always 0, because queries do not pause")                                                    \
    X(METRIC_SCAN_ENDED, counter, "millrace_scan_ended_total",                                     \
      "Per-shard query scans that have finished")                                                  \
    X(METRIC_SCAN_CANCELED, counter, "millrace_scan_canceled_total",                               \
      "Scans that ended early because nobody was waiting for them")                                \
    X(METRIC_SCAN_DEFERRED, counter, "millrace_scan_deferred_total",                               \
      "Scans that were too long to pass other queries, and then waited for their turn")            \
    X(METRIC_SCAN_DELEGATED, counter, "millrace_scan_delegated_total",                             \
      "Large scans that this node, as the leader, left to a follower")                             \
    X(METRIC_SCAN_FALLBACKS, counter, "millrace_scan_fallbacks_total",                             \
      "Delegated scans that this node sent to the leader, because the follower failed or was "     \
      "late")                                                                                      \
    X(METRIC_SCAN_OPEN, gauge, "millrace_scan_open", "Scans running or queued in the thread pool") \
    X(METRIC_SNAPSHOT_RETAINED, gauge, "millrace_snapshot_retained",                               \
      "States of shards from before a seal that are kept for running statements")                  \
    X(METRIC_SNAPSHOT_LOST, counter, "millrace_snapshot_lost_total",                               \
      "Statements that restarted or failed because a shard had lost their snapshot")               \
    X(METRIC_CONN_OPEN, gauge, "millrace_conn_open", "Open client connections")

/* Durations, given in nanoseconds, counted in buckets from 50 us to 10 s. */
#define METRIC_TIMER_TABLE(X)                                                                  \
    X(METRIC_TIME_COMMIT, "millrace_commit_seconds",                                           \
      "Time from a leader's proposal until it is durable on a quorum and applied")             \
    X(METRIC_TIME_SYNC, "millrace_log_sync_seconds", "Duration of an fsync of the shared log") \
    X(METRIC_TIME_WRITE, "millrace_write_seconds",                                             \
      "Duration of an HTTP write request, until its response")                                 \
    X(METRIC_TIME_QUERY, "millrace_query_seconds", "Duration of a query, until its last row")

#define METRIC_ID(id, kind, name, help) id,
enum metric { METRIC_TABLE(METRIC_ID) METRIC_COUNT };

#define METRIC_TIMER_ID(id, name, help) id,
enum metric_timer { METRIC_TIMER_TABLE(METRIC_TIMER_ID) METRIC_TIMER_COUNT };

enum { METRIC_THREADS_MAX = 256 }; /* Threads that count at the same time. */

/** Count `n` more. */
void metric_add(enum metric metric, uint64_t n);

/** Take `n` off a gauge. Another thread may have added it. */
void metric_sub(enum metric metric, uint64_t n);

/** Count one duration. */
void metric_time(enum metric_timer timer, uint64_t duration_ns);

/** The sum over all threads, including those that have ended. */
uint64_t metric_sum(enum metric metric);

/** How many durations all threads have counted. */
uint64_t metric_timer_count(enum metric_timer timer);

/* ---- The text format of Prometheus ----------------------------------------------------------- */

/** Append all metrics of the tables above. */
void metric_write_prometheus(struct bytes *out);

/** Append a gauge that has no labels, and whose value the caller has just read. Like the gauges
 * of the table, the value is printed as a signed number. */
void metric_put_gauge(struct bytes *out, const char *name, const char *help, uint64_t value);

/** Likewise, append a counter. Its value is printed as an unsigned number. */
void metric_put_counter(struct bytes *out, const char *name, const char *help, uint64_t value);

/** Append the HELP and TYPE lines of any other metric. Its samples must follow. */
void metric_put_header(struct bytes *out, const char *name, const char *type, const char *help);

/** Append a sample, including its newline. The text must be shorter than 256 bytes. */
void metric_put_sample(struct bytes *out, const char *format, ...) PRINTF_LIKE(2, 3);

/** Append `start`, such as "{database=", and then a label's value in quotes and with escapes. */
void metric_put_label(struct bytes *out, const char *start, struct slice value);

#endif
