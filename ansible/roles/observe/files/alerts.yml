---
# millraced contains this file, and appends rules and keys to its one group (rule_builtin.h).
# The labels site and node come from the list of targets. Critical: writes fail, or data is at risk.
groups:
  - name: millrace
    rules:
      # This covers every kind of problem, and has its severity. The other alerts add trends, and what a site
      # cannot see. One that can have the same cause as a problem is silent while such a problem is acknowledged.
      - alert: MillraceProblem
        expr: max by (site, id, kind, severity, subject, database) (millrace_problem{job="millrace"})
        for: 2m
        annotations:
          summary: "Site {{ $labels.site }} has a problem with {{ $labels.subject }}: {{ $labels.kind }}"
          action: "'millrace status' has the cause and the remedy. If it is known, run 'millrace acknowledge {{ $labels.id }}'."

      - alert: MillraceSiteDown
        expr: count by (site) (up{job="millrace"}) unless count by (site) (millrace_ready{job="millrace"} == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Site {{ $labels.site }}: no node accepts writes for all shards"
          action: "There is no quorum: most nodes are down or cannot reach each other. Run 'millrace node status' on each."

      - alert: MillraceNodeDown
        expr: >-
          up{job="millrace"} == 0
          unless on (site) millrace_problem_acknowledged{kind="node_down"}
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} is down"
          action: "The site keeps running while it has a quorum. Start the node before a second one fails."

      - alert: MillraceUnderReplicated
        expr: >-
          min by (site) (millrace_site_under_replicated_shards{job="millrace"}) > 0
          unless on (site) millrace_problem_acknowledged{kind=~"node_down|disk"}
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} shards of site {{ $labels.site }} have had too few replicas for an hour"
          action: "'millrace cluster nodes' says what the site waits for. Start the nodes that are down, or add one."

      - alert: MillraceMoveStuck
        expr: >-
          max by (site) (millrace_site_moving_shards{job="millrace"} > 0
            or millrace_site_nodes{job="millrace", state="leaving"} > 0)
          unless max by (site) (changes(millrace_site_copied_bytes{job="millrace"}[10m])) > 0
          unless max by (site) (changes(millrace_site_map_version{job="millrace"}[10m])) > 0
          unless on (site) millrace_problem_acknowledged{kind=~"node_down|disk"}
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "Replicas of site {{ $labels.site }} should move, but have made no progress for half an hour"
          action: "'millrace cluster nodes' says what the site waits for. Check the log of the receiving node."

      - alert: MillraceSingleCopy
        expr: >-
          millrace_arbiter_single_copy_shards{job="millrace"} > 0
          unless on (site) millrace_problem_acknowledged{kind="node_down"}
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} shards of site {{ $labels.site }} have acknowledged rows on only one node"
          action: "The arbiter no longer has what the other data node lacks. Bring that node back, or replace it."

      - alert: MillraceDiskAlmostFull
        expr: >-
          millrace_disk_free_bytes{job="millrace"} / millrace_disk_size_bytes{job="millrace"} < 0.05
          unless on (site) millrace_problem_acknowledged{kind="disk"}
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }}: {{ $value | humanizePercentage }} of the disk left"
          action: "The node rejects writes when its log has no room. Shorten the retention of a database."

      - alert: MillraceDiskFills
        expr: >-
          predict_linear(millrace_disk_free_bytes{job="millrace"}[6h], 3 * 86400) < 0
          and millrace_disk_free_bytes{job="millrace"} / millrace_disk_size_bytes{job="millrace"} < 0.3
          unless on (site) millrace_problem_acknowledged{kind="disk"}
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.node }} of site {{ $labels.site }} will be full within three days"
          action: "Shorten the retention of a database, or give the node a larger disk."

      - alert: MillraceDiskSlow
        expr: >-
          rate(millrace_log_sync_seconds_sum{job="millrace"}[5m])
          / rate(millrace_log_sync_seconds_count{job="millrace"}[5m]) > 0.1
          unless on (site) millrace_problem_acknowledged{kind="disk"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "An fsync takes {{ $value | humanizeDuration }} on {{ $labels.node }} of site {{ $labels.site }}"
          action: "Every write waits for it. Check for other load on this disk, or for a failing disk."

      - alert: MillraceWriteBudgetExceeded
        expr: avg_over_time(millrace_write_budget_exceeded{job="millrace"}[30m]) > 0.5
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} exceeds its write budget although it paces commits"
          action: "Its flash wears faster than planned. Write larger batches, or raise log.writes_per_day."

      - alert: MillraceDiskDies
        expr: >-
          increase(millrace_damage_found_total{job="millrace"}[7d]) > 2
          unless on (site) millrace_problem_acknowledged{kind="corrupt_file"}
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} found {{ $value | humanize }} corrupt files in a week"
          action: "They were repaired from other nodes. Test the memory, and replace the disk."

      - alert: MillraceDataNotVerified
        expr: >-
          time() - millrace_scrub_last_complete_seconds{job="millrace"} > 2 * 86400
          and process_uptime_seconds{job="millrace"} > 2 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} has not verified all its files for two days"
          action: "Raise storage.scrub_rate: corruption is repaired only once it is found."

      - alert: MillraceMemoryShort
        expr: >-
          avg_over_time(millrace_memory_short{job="millrace"}[10m]) > 0.5
          unless on (site) millrace_problem_acknowledged{subject=~"node .* memory"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} is near its memory.limit, so writes wait"
          action: "Raise memory.limit, or the limit of its control group. See 'Sizing' in the manual."

      - alert: MillraceRejoinHangs
        expr: >-
          millrace_rejoining_groups{job="millrace"} > 0
          unless changes(millrace_site_copied_bytes{job="millrace"}[10m]) > 0
          unless on (site) millrace_problem_acknowledged{subject=~"node .* rejoins"}
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} has made no progress in copying its data for an hour"
          action: "Until it finishes, the site has one replica fewer. Check this node's log and the network."

      - alert: MillraceWritesRefused
        expr: rate(millrace_ingest_refused_requests_total{job="millrace"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} is applying backpressure to writes"
          action: "Clients write more than the site can store. They must keep their rows and retry."

      - alert: MillraceOtlpLosses
        expr: >-
          (rate(millrace_otlp_rejected_points_total{job="millrace"}[5m])
          + rate(millrace_otlp_failed_requests_total{job="millrace"}[5m]) > 0
          or rate(millrace_otlp_conflicts_total{job="millrace"}[5m]) > 0)
          unless on (site) millrace_problem_acknowledged{subject=~"(node .* )?port .*"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} rejects or mixes OpenTelemetry metrics"
          action: "They are lost or wrong until the exporter is fixed. Search the node's log for 'otlp:'."

      - alert: MillraceRowsRejected
        expr: >-
          rate(millrace_ingest_rejected_rows_total{job="millrace"}[5m]) > 0
          unless on (site) millrace_problem_acknowledged{subject=~"(node .* )?port .*"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} rejects {{ $value | humanize }} rows/s"
          action: "The rows are invalid, and are lost until the client is fixed. The response to each write names the cause."

      # A node that leads all shards wins an election for each of them after a restart.
      - alert: MillraceLeadersChange
        expr: >-
          increase(millrace_raft_elections_total{job="millrace"}[10m]) > 10
          unless increase(millrace_raft_elections_total{job="millrace"}[10m])
          <= 2.5 * count without (shard) (millrace_raft_leader{job="millrace"})
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }}: {{ $value | humanize }} elections in ten minutes"
          action: "The network drops packets, or a disk or processor is overloaded."

      - alert: MillraceSeriesLimitNear
        expr: >-
          millrace_shard_series{job="millrace"}
          - (millrace_shard_retired_series{job="millrace"} or 0 * millrace_shard_series{job="millrace"}) > 8e6
          unless on (site) millrace_problem_acknowledged{subject=~"shard .*"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} of site {{ $labels.site }} has {{ $value | humanize }} series"
          action: "New series are rejected at storage.series_max. The usual cause is a tag with high cardinality."

      - alert: MillraceCertificateRenewalDue
        expr: >-
          millrace_tls_certificate_expires_seconds{job="millrace"} - time()
          < (millrace_tls_certificate_expires_seconds - millrace_tls_certificate_begins_seconds) / 4
          unless on (site) millrace_problem_acknowledged{kind="certificate"}
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.node }} of site {{ $labels.site }} expires in {{ $value | humanizeDuration }}"
          action: "Less than a quarter of its lifetime is left. Run the playbook rotate_certs while the site can be reached."

      - alert: MillraceCertificateEnds
        expr: >-
          millrace_tls_certificate_expires_seconds{job="millrace"} - time() < 14 * 86400
          unless on (site) millrace_problem_acknowledged{kind="certificate"}
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: "The certificate of {{ $labels.node }} of site {{ $labels.site }} expires in {{ $value | humanizeDuration }}"
          action: "Other nodes and all clients will then reject this node. Renew it with the playbook rotate_certs."

      - alert: MillraceReleasesDiffer
        expr: count by (site) (count by (site, version) (millrace_build_info{job="millrace"})) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "The nodes of site {{ $labels.site }} have run {{ $value }} releases for a day"
          action: "Finish the upgrade with the playbook upgrade, or undo it with the playbook rollback."

      - alert: MillraceOldCopy
        expr: >-
          millrace_old_copies{job="millrace"} > 0
          unless on (site) millrace_problem_acknowledged{kind="recovery"}
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} sees a node that runs on a stale data directory"
          action: "That node does not vote. 'millrace status' reports what may be missing, and what to do."

      - alert: MillraceGatewayDown
        expr: >-
          up{job="millrace_gateway"} == 0
          unless on (site) millrace_problem_acknowledged{subject=~"gateway .*"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The gateway on {{ $labels.node }} of site {{ $labels.site }} is down"
          action: "Run 'systemctl status millrace-gateway' there. No other gateway can poll its serial buses."

      # With a short retention even new rows expire within a day, so half of it must have passed too.
      - alert: MillraceUplinkBacklogExpires
        expr: >-
          min by (site, uplink, database) (millrace_uplink_expires_seconds{job="millrace"} < 86400
          < millrace_uplink_backlog_age_seconds{job="millrace"})
          unless on (site) millrace_problem_acknowledged{kind="flow_warning", subject=~"uplink .*"}
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "Retention at site {{ $labels.site }} will soon remove rows that uplink {{ $labels.uplink }} has not sent"
          action: "Repair the link, or extend the retention with 'millrace db alter'."

      # Only the meta leader reports its continuous queries.
      - alert: MillraceRollupOverdue
        expr: >-
          max by (site, database, query) (millrace_rollup_overdue_seconds{job="millrace"}) > 3600
          unless on (site) millrace_problem_acknowledged{subject=~"rollup .*"}
        labels: {severity: warning}
        annotations:
          summary: "Continuous query {{ $labels.query }} of site {{ $labels.site }} has not caught up for an hour"
          action: "'millrace status' shows its error. Without one, it has a backlog. Act before its raw rows expire."

      - alert: MillraceRuleFilesDiffer
        expr: >-
          max by (site) (millrace_rules_digest{job="millrace"}) != min by (site) (millrace_rules_digest{job="millrace"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The nodes of site {{ $labels.site }} have different rule files"
          action: "A failover would change the rules. Give every node the same files and release, and reload it."

      - alert: MillraceOpcuaClockOff
        expr: max by (site, server, database) (millrace_gateway_opcua_clock_offset_seconds{job="millrace_gateway"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The clock of the OPC UA server {{ $labels.server }} at site {{ $labels.site }} is wrong"
          action: "Its timestamps are corrected only to within two seconds. Set its clock, or give it NTP."
