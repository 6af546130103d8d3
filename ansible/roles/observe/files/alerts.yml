---
# millraced contains this file, and appends rules and keys to its one group (rule_builtin.h).
# The labels site and node come from the list of targets. Critical: writes fail, or data is at risk.
groups:
  - name: millrace
    rules:
      # This covers every kind of problem, and has its severity. The other alerts add trends, and what a site cannot see.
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
        expr: up{job="millrace"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} is down"
          action: "The site keeps running while it has a quorum. Start the node before a second one fails."

      - alert: MillraceNodeNotReady
        expr: millrace_ready{job="millrace"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} does not accept writes for all shards"
          action: "GET /ready on this node reports the cause."

      - alert: MillraceNodeDead
        expr: min by (site) (millrace_site_nodes{job="millrace", state="dead"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Site {{ $labels.site }} has declared {{ $value }} of its nodes dead"
          action: "'millrace cluster nodes' names them. Start them again, or run 'millrace cluster remove'."

      - alert: MillraceUnderReplicated
        expr: min by (site) (millrace_site_under_replicated_shards{job="millrace"}) > 0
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
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "Replicas of site {{ $labels.site }} should move, but have made no progress for half an hour"
          action: "'millrace cluster nodes' says what the site waits for. Check the log of the receiving node."

      - alert: MillraceSingleCopy
        expr: millrace_arbiter_single_copy_shards{job="millrace"} > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} shards of site {{ $labels.site }} have acknowledged rows on only one node"
          action: "The arbiter no longer has what the other data node lacks. Bring that node back, or replace it."

      - alert: MillraceDiskAlmostFull
        expr: millrace_disk_free_bytes{job="millrace"} / millrace_disk_size_bytes{job="millrace"} < 0.05
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }}: {{ $value | humanizePercentage }} of the disk left"
          action: "The node rejects writes when its log has no room. Shorten the retention of a database."

      - alert: MillraceDiskFills
        expr: >-
          predict_linear(millrace_disk_free_bytes{job="millrace"}[6h], 3 * 86400) < 0
          and millrace_disk_free_bytes{job="millrace"} / millrace_disk_size_bytes{job="millrace"} < 0.3
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.node }} of site {{ $labels.site }} will be full within three days"
          action: "Shorten the retention of a database, or give the node a larger disk."

      - alert: MillraceDiskSlow
        expr: >-
          rate(millrace_log_sync_seconds_sum{job="millrace"}[5m])
          / rate(millrace_log_sync_seconds_count{job="millrace"}[5m]) > 0.1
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

      - alert: MillraceDataDamaged
        expr: millrace_damaged_files{job="millrace"} > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} has {{ $value }} corrupt files without an intact replica"
          action: "Take a backup of what can be read, then see 'Repair' in the manual."

      - alert: MillraceDiskDies
        expr: increase(millrace_damage_found_total{job="millrace"}[7d]) > 2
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
        expr: avg_over_time(millrace_memory_short{job="millrace"}[10m]) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} is near its memory.limit, so writes wait"
          action: "Raise memory.limit, or the limit of its control group. See 'Sizing' in the manual."

      - alert: MillraceQuotaNear
        expr: max by (site, kind) (millrace_quota_used_ratio{job="millrace"}) >= 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Similar {{ $labels.kind }} of site {{ $labels.site }} have reached or nearly reached their quota"
          action: "millrace status gives an example. Correct the device, or raise the quota. See 'Quotas' in the manual."

      - alert: MillraceDocumentNotApplied
        expr: millrace_documents_errors{job="millrace"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} cannot apply a stored setting or rule file"
          action: "millrace status gives the cause and the remedy. millrace config undo reverts the last change."

      - alert: MillraceSettingsDiffer
        expr: max by (site, server, setting) (millrace_setting_differs{job="millrace"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.server }} of site {{ $labels.site }} differs in {{ $labels.setting }}"
          action: "Give all nodes the same value. With a weaker access.required or tls.mode, a node opens the site."

      - alert: MillraceNamesLimitNear
        expr: millrace_memory_names_bytes{job="millrace"} > 0.9 * millrace_memory_names_limit_bytes{job="millrace"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Site {{ $labels.site }} has little or no room for new table and field names"
          action: "Drop unused tables, or raise memory.limit. See 'Table and field names' in the manual."

      - alert: MillraceRejoinHangs
        expr: >-
          millrace_rejoining_groups{job="millrace"} > 0
          unless changes(millrace_site_copied_bytes{job="millrace"}[10m]) > 0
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
          rate(millrace_otlp_rejected_points_total{job="millrace"}[5m])
          + rate(millrace_otlp_failed_requests_total{job="millrace"}[5m]) > 0
          or rate(millrace_otlp_conflicts_total{job="millrace"}[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} rejects or mixes OpenTelemetry metrics"
          action: "They are lost or wrong until the exporter is fixed. Search the node's log for 'otlp:'."

      - alert: MillraceRowsRejected
        expr: rate(millrace_ingest_rejected_rows_total{job="millrace"}[5m]) > 0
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
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} of site {{ $labels.site }} has {{ $value | humanize }} series"
          action: "New series are rejected at storage.series_max. The usual cause is a tag with high cardinality."

      - alert: MillraceCertificateRenewalDue
        expr: >-
          millrace_tls_certificate_expires_seconds{job="millrace"} - time()
          < (millrace_tls_certificate_expires_seconds - millrace_tls_certificate_begins_seconds) / 4
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.node }} of site {{ $labels.site }} expires in {{ $value | humanizeDuration }}"
          action: "Less than a quarter of its lifetime is left. Run the playbook rotate_certs while the site can be reached."

      - alert: MillraceTlsProblem
        expr: millrace_tls_problem{job="millrace"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} reports a certificate problem: {{ $labels.reason }}"
          action: "Run 'sudo millrace node status' on that node. It names the cause and what to do."

      - alert: MillraceCertificateEnds
        expr: millrace_tls_certificate_expires_seconds{job="millrace"} - time() < 14 * 86400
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

      - alert: MillraceClockWrong
        expr: millrace_clock_trusted{job="millrace"} == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} does not trust its clock"
          action: "Set the clock. With a second wrong clock, retention pauses and rows without a timestamp may be rejected."

      - alert: MillraceRetentionWaits
        expr: millrace_retention_waits{job="millrace"} > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} has paused retention, because too few clocks agree"
          action: "The disk fills meanwhile. See 'Clocks' in the manual."

      - alert: MillraceSealsFail
        expr: millrace_disk_seals_failing{job="millrace"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} cannot write its segments"
          action: "Its log grows until the disk is full. The node logs the reason."

      - alert: MillraceOldCopy
        expr: millrace_old_copies{job="millrace"} > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.node }} of site {{ $labels.site }} sees a node that runs on a stale data directory"
          action: "That node does not vote. 'millrace status' reports what may be missing, and what to do."

      # A subscriber that cannot store reconnects again and again, and is up for a moment each time.
      - alert: MillraceMqttBrokerDown
        expr: sum by (site, broker) (avg_over_time(millrace_mqtt_broker_up{job="millrace"}[5m])) < 0.5
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Site {{ $labels.site }} is not subscribed to MQTT broker {{ $labels.broker }}"
          action: "The broker drops messages once its queue is full. 'millrace mqtt status' shows the reason."

      # Each birth ends a stall, even one that lacks the alias.
      - alert: MillraceSparkplugStalled
        expr: sum by (site) (avg_over_time(millrace_mqtt_stalled_edge_nodes{job="millrace"}[5m])) > 0.5
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Site {{ $labels.site }} loses the values of a Sparkplug edge node, whose birth it lacks"
          action: "'millrace mqtt status' names the edge node and the remedy."

      - alert: MillraceMqttRejected
        expr: sum by (site) (rate(millrace_mqtt_messages_total{job="millrace", outcome="rejected"}[10m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Site {{ $labels.site }} keeps rejecting MQTT messages"
          action: "'millrace mqtt status' shows the last ones. Correct the device, or add a rule for its topic."

      - alert: MillraceValuesLeftOut
        expr: >-
          sum by (site) (rate(millrace_mqtt_left_out_values_total{job="millrace"}[10m])) > 0
          or sum by (site) (rate(millrace_gateway_coap_left_out_values_total{job="millrace_gateway"}[10m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Site {{ $labels.site }} keeps leaving values out of MQTT or CoAP messages"
          action: "'millrace mqtt status' has the reasons. Remove them, and run 'millrace mqtt replay'."

      - alert: MillraceMessagesDiscarded
        expr: >-
          sum by (site) (increase(millrace_mqtt_discarded_messages_total{job="millrace"}[1h])) > 0
          or sum by (site) (increase(millrace_gateway_coap_discarded_requests_total{job="millrace_gateway"}[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: "Site {{ $labels.site }} could not keep MQTT or CoAP messages that were rejected or lost values"
          action: "'millrace mqtt status' or the gateway's log says why. Correct the device, or raise rejected_bytes."

      - alert: MillraceMqttBlocked
        expr: max by (site) (max_over_time(millrace_mqtt_blocked{job="millrace"}[2m])) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Site {{ $labels.site }} disconnects MQTT clients, because it cannot store their messages"
          action: "'millrace mqtt status' names the client, the cause and the remedy."

      - alert: MillraceGatewayLosesRows
        expr: >-
          increase(millrace_gateway_rows_dropped_total{job="millrace_gateway"}[1h])
          + increase(millrace_gateway_rows_rejected_total{job="millrace_gateway"}[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "The gateway on {{ $labels.node }} of site {{ $labels.site }} has lost rows"
          action: "Its log has the cause. If the site was unavailable for long, raise site.buffer."

      - alert: MillraceGatewayBusNotPolled
        expr: max by (site, bus, database) (max_over_time(millrace_gateway_bus_polling{job="millrace_gateway"}[2m])) == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "No gateway of site {{ $labels.site }} polls {{ $labels.bus }}"
          action: "The gateways' logs say why. They need the role writer, and must reach the site once after a start."

      - alert: MillraceGatewayMissesSlots
        expr: sum by (site, bus, database) (increase(millrace_gateway_slots_missed_total{job="millrace_gateway"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The readings of {{ $labels.bus }} at site {{ $labels.site }} have gaps"
          action: "A gateway failed, or the bus is too busy. The table modbus_status counts the gaps of each device."

      - alert: MillraceGatewayDeviceFails
        expr: >-
          sum by (site, bus, database) (increase(millrace_gateway_polls_failed_total{job="millrace_gateway"}[5m])) > 0
          or sum by (site, bus, database) (increase(millrace_gateway_polls_partial_total{job="millrace_gateway"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Polls of {{ $labels.bus }} at site {{ $labels.site }} keep failing"
          action: "The table modbus_status names the device and the error."

      - alert: MillraceGatewayReloadFailed
        expr: millrace_gateway_reload_failed{job="millrace_gateway"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The gateway on {{ $labels.node }} of site {{ $labels.site }} could not apply its configuration"
          action: "Correct what its log reports, and reload it. A restart would fail."

      - alert: MillraceGatewayDown
        expr: up{job="millrace_gateway"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The gateway on {{ $labels.node }} of site {{ $labels.site }} is down"
          action: "Run 'systemctl status millrace-gateway' there. No other gateway can poll its serial buses."

      # Every node reports the uplinks of its whole site, whether or not a gateway runs.
      - alert: MillraceUplinkNoSender
        expr: max by (site, uplink, database) (millrace_uplink_has_sender{job="millrace"}) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "No gateway of site {{ $labels.site }} runs uplink {{ $labels.uplink }}"
          action: >-
            Start millrace-gateway. If the uplink is no longer needed, run 'millrace uplink remove NAME'.
            For an uplink of gateway.yaml, delete it there, and run 'millrace uplink forget NAME' instead.

      - alert: MillraceUplinkLags
        expr: max by (site, uplink, database) (millrace_uplink_lag_seconds{job="millrace"}) > 1800
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Live rows of site {{ $labels.site }} have waited over half an hour for uplink {{ $labels.uplink }}"
          action: "'millrace uplink status' shows the error. Without one, the link or its cap is too slow."

      # With a short retention even new rows expire within a day, so half of it must have passed too.
      - alert: MillraceUplinkBacklogExpires
        expr: >-
          min by (site, uplink, database) (millrace_uplink_expires_seconds{job="millrace"} < 86400
          < millrace_uplink_backlog_age_seconds{job="millrace"})
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "Retention at site {{ $labels.site }} will soon remove rows that uplink {{ $labels.uplink }} has not sent"
          action: "Repair the link, or extend the retention with 'millrace db alter'."

      - alert: MillraceUplinkLostRows
        expr: >-
          max by (site, uplink, database) (millrace_uplink_losses_total{job="millrace"})
          > max by (site, uplink, database) (millrace_uplink_losses_total{job="millrace"} offset 1h)
        labels: {severity: critical}
        annotations:
          summary: "Retention at site {{ $labels.site }} has removed rows that uplink {{ $labels.uplink }} had not sent"
          action: "'millrace uplink status' names the time range. Extend the retention to prevent further losses."

      - alert: MillraceUplinkRowsRefused
        expr: >-
          max by (site, uplink, database) (millrace_uplink_refused_rows_total{job="millrace"})
          > max by (site, uplink, database) (millrace_uplink_refused_rows_total{job="millrace"} offset 1h)
        labels: {severity: warning}
        annotations:
          summary: "Uplink {{ $labels.uplink }} of site {{ $labels.site }} has skipped rows or a delete"
          action: "'millrace uplink status' names the range and the reason. Resend the rows, or repeat the delete."

      - alert: MillraceUplinkSourceRefused
        expr: max by (site) (millrace_uplink_sources_refused{job="millrace"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Site {{ $labels.site }} refuses an uplink that is superseded, cloned, or in a cycle"
          action: "Run 'millrace uplink status' there. It names the source and the command that resolves the conflict."

      - alert: MillraceUplinkDeletesSkipped
        expr: max by (site, uplink, database) (millrace_uplink_deletes_skipped{job="millrace"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Uplink {{ $labels.uplink }} of site {{ $labels.site }} has skipped deletes, because too many were waiting"
          action: "The center still has those rows. Run 'millrace uplink verify --repair --exact'."

      # Only the meta leader reports its continuous queries.
      - alert: MillraceRollupOverdue
        expr: max by (site, database, query) (millrace_rollup_overdue_seconds{job="millrace"}) > 3600
        labels: {severity: warning}
        annotations:
          summary: "Continuous query {{ $labels.query }} of site {{ $labels.site }} has not caught up for an hour"
          action: "'millrace status' shows its error. Without one, it has a backlog. Act before its raw rows expire."

      - alert: MillraceRollupWindowsLost
        expr: >-
          max by (site, database, query) (millrace_rollup_lost_windows{job="millrace"})
          > max by (site, database, query) (
            max_over_time(millrace_rollup_lost_windows{job="millrace"}[1h] offset 1h)
            or 0 * millrace_rollup_lost_windows{job="millrace"})
        labels: {severity: warning}
        annotations:
          summary: "Continuous query {{ $labels.query }} of site {{ $labels.site }} could not update some windows"
          action: "'millrace status' shows their times. Rows arrive after others have expired, so keep those longer."

      - alert: MillraceUnreadRowsDropped
        expr: max by (site) (increase(millrace_dropped_unread_rows_total{job="millrace"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Site {{ $labels.site }} dropped a database with rows that an uplink or another reader lacked"
          action: "'millrace status' names the reader. Only a backup still has those rows."

      - alert: MillraceRollupRowsRejected
        expr: sum by (site) (increase(millrace_rollup_rejected_rows_total{job="millrace"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The target of a continuous query of site {{ $labels.site }} has rejected rows"
          action: "'millrace status' names the query and the reason. Remove that, and create the query anew."

      # Only the meta leader evaluates the site's own rules.
      - alert: MillraceRulesFailing
        expr: >-
          max by (site) (millrace_rules_failing{job="millrace"}) > 0
          or max by (site) (millrace_rules_reload_failed{job="millrace"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Rules of site {{ $labels.site }} fail, or their files could not be reloaded"
          action: "'millrace status' names the rule or the file, and the error."

      - alert: MillraceRuleFilesDiffer
        expr: >-
          max by (site) (millrace_rules_digest{job="millrace"}) != min by (site) (millrace_rules_digest{job="millrace"})
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The nodes of site {{ $labels.site }} have different rule files"
          action: "A failover would change the rules. Give every node the same files and release, and reload it."

      - alert: MillraceAlertsNotSent
        expr: max by (site, alertmanager) (millrace_alertmanager_failing{job="millrace"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The alerts of site {{ $labels.site }} do not reach {{ $labels.alertmanager }}"
          action: "'millrace status' shows the error. The site keeps retrying."

      - alert: MillraceWebhookFailing
        expr: max by (site, webhook) (millrace_webhook_failing{job="millrace"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The alerts of site {{ $labels.site }} do not reach the webhook {{ $labels.webhook }}"
          action: "'millrace status' shows the error, and 'millrace webhook test' the response."

      - alert: MillraceWebhookLost
        expr: max by (site, webhook) (millrace_webhook_lost{job="millrace"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "The webhook {{ $labels.webhook }} of site {{ $labels.site }} has lost notifications"
          action: "'millrace status' shows why. Correct that, and run 'millrace webhook dismiss'."

      - alert: MillraceOpcuaNotCollected
        expr: >-
          max by (site, server, database) (max_over_time(millrace_gateway_opcua_collecting{job="millrace_gateway"}[2m])) == 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "No gateway of site {{ $labels.site }} collects from the OPC UA server {{ $labels.server }}"
          action: "'millrace status' has the cause and the remedy."

      - alert: MillraceOpcuaLosesSamples
        expr: >-
          sum by (site, server, database) (increase(millrace_gateway_opcua_gaps_total{job="millrace_gateway"}[1h])
          + increase(millrace_gateway_opcua_overflows_total{job="millrace_gateway"}[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The samples of the OPC UA server {{ $labels.server }} at site {{ $labels.site }} have gaps"
          action: "The gateway's log has the period. Set standby, or give the server longer queues or a history."

      - alert: MillraceOpcuaRefusesVariables
        expr: >-
          max by (site, server, database) (millrace_gateway_opcua_refused_variables{job="millrace_gateway"}) > 0
          or sum by (site, server, database) (
          increase(millrace_gateway_opcua_left_out_values_total{job="millrace_gateway"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Variables of the OPC UA server {{ $labels.server }} at site {{ $labels.site }} are left out"
          action: "'millrace-gateway try NAME' lists them with the reasons. Correct or exclude them."

      - alert: MillraceOpcuaClockOff
        expr: max by (site, server, database) (millrace_gateway_opcua_clock_offset_seconds{job="millrace_gateway"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The clock of the OPC UA server {{ $labels.server }} at site {{ $labels.site }} is wrong"
          action: "Its timestamps are corrected only to within two seconds. Set its clock, or give it NTP."

      # Nodes and gateways have alerts of their own.
      - alert: MillraceScrapeFails
        expr: >-
          max by (site, scrape_job, database) (
            millrace_gateway_scrape_failing_targets{job="millrace_gateway", scrape_job!~"millrace|monitoring-nodes"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Site {{ $labels.site }} cannot scrape {{ $value }} targets of the job {{ $labels.scrape_job }}"
          action: "'millrace status' names the target and the error."

      - alert: MillraceScrapeLeavesOutSamples
        expr: >-
          sum by (site, scrape_job, database) (
            rate(millrace_gateway_scrape_left_out_samples_total{job="millrace_gateway"}[10m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The job {{ $labels.scrape_job }} of site {{ $labels.site }} keeps leaving out samples"
          action: "'millrace status' names the first one and the remedy."

      - alert: MillraceScrapeNotRunning
        expr: max by (site, scrape_job, database) (millrace_gateway_scrape_active{job="millrace_gateway"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No gateway of site {{ $labels.site }} scrapes the job {{ $labels.scrape_job }}"
          action: "The gateways' logs say why. They need the role writer, and must reach the site once after a start."
