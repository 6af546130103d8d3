---
# promtool test rules tests/fleet/alerts.yml
#
# A site is named after what it suffers. Each question is for all alerts of all sites that fire at a time, so a missing
# one and one too many both fail. Site steady has every metric, and is never in an answer.
rule_files:
  - ../../ansible/roles/observe/files/alerts.yml
evaluation_interval: 2m

tests:
  - name: nodes that are down
    interval: 1m
    input_series:
      - {series: 'up{job="millrace", site="steady", node="1"}', values: '1x60'}
      - {series: 'up{job="millrace", site="steady", node="2"}', values: '1x60'}
      - {series: 'up{job="millrace", site="steady", node="3"}', values: '1x60'}
      - {series: 'millrace_ready{job="millrace", site="steady", node="1"}', values: '1x60'}
      - {series: 'up{job="millrace", site="restart", node="1"}', values: '1x10 0 0 1x50'}
      - {series: 'up{job="millrace", site="restart", node="2"}', values: '1x60'}
      - {series: 'millrace_ready{job="millrace", site="restart", node="1"}', values: '1x10 stale 0 0 0 1x50'}
      - {series: 'millrace_ready{job="millrace", site="restart", node="2"}', values: '1x60'}
      - {series: 'up{job="millrace", site="dead-node", node="1"}', values: '0x60'}
      - {series: 'up{job="millrace", site="dead-node", node="2"}', values: '1x60'}
      - {series: 'millrace_ready{job="millrace", site="dead-node", node="2"}', values: '1x60'}
      - {series: 'up{job="millrace", site="minority", node="1"}', values: '0x60'}
      - {series: 'up{job="millrace", site="minority", node="2"}', values: '0x60'}
      - {series: 'up{job="millrace", site="minority", node="3"}', values: '1x60'}
      - {series: 'millrace_ready{job="millrace", site="minority", node="3"}', values: '0x60'}
      - {series: 'up{job="millrace", site="dark", node="1"}', values: '0x60'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 12m
        exp_samples: &down
          - {labels: '{alertname="MillraceNodeDown", site="dead-node"}', value: 1}
          - {labels: '{alertname="MillraceNodeDown", site="minority"}', value: 2}
          - {labels: '{alertname="MillraceNodeDown", site="dark"}', value: 1}
          - {labels: '{alertname="MillraceSiteDown", site="minority"}', value: 1}
          - {labels: '{alertname="MillraceSiteDown", site="dark"}', value: 1}
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 50m
        exp_samples: *down
      - expr: count(ALERTS{alertstate="firing"})
        eval_time: 0m
        exp_samples: []

  - name: disks and data
    interval: 4m
    input_series:
      - {series: 'millrace_disk_size_bytes{job="millrace", site="steady"}', values: '100x1000'}
      - {series: 'millrace_disk_free_bytes{job="millrace", site="steady"}', values: '60x1000'}
      - {series: 'millrace_damage_found_total{job="millrace", site="steady"}', values: '0x100 1x900'}
      - {series: 'process_uptime_seconds{job="millrace", site="steady"}', values: '0+240x1000'}
      - {series: 'millrace_scrub_last_complete_seconds{job="millrace", site="steady"}', values: '0x250 60000x250 120000x500'}
      - {series: 'millrace_rejoining_groups{job="millrace", site="steady"}', values: '4 4 0x998'}
      - {series: 'millrace_disk_size_bytes{job="millrace", site="full"}', values: '100x1000'}
      - {series: 'millrace_disk_free_bytes{job="millrace", site="full"}', values: '4x1000'}
      - {series: 'millrace_disk_size_bytes{job="millrace", site="fills"}', values: '1000x1000'}
      - {series: 'millrace_disk_free_bytes{job="millrace", site="fills"}', values: '1000-0.85x1000'}
      - {series: 'millrace_damage_found_total{job="millrace", site="dying"}', values: '0x10 3x990'}
      - {series: 'process_uptime_seconds{job="millrace", site="unread"}', values: '0+240x1000'}
      - {series: 'millrace_scrub_last_complete_seconds{job="millrace", site="unread"}', values: '0x1000'}
      - {series: 'millrace_rejoining_groups{job="millrace", site="stuck"}', values: '4x1000'}
      - {series: 'millrace_memory_short{job="millrace", site="steady"}', values: '0x358 1 0x640'}
      - {series: 'millrace_memory_short{job="millrace", site="small"}', values: '1x1000'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 24h
        exp_samples:
          - {labels: '{alertname="MillraceDiskAlmostFull", site="full"}', value: 1}
          - {labels: '{alertname="MillraceDiskDies", site="dying"}', value: 1}
          - {labels: '{alertname="MillraceRejoinHangs", site="stuck"}', value: 1}
          - {labels: '{alertname="MillraceMemoryShort", site="small"}', value: 1}
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 64h
        exp_samples:
          - {labels: '{alertname="MillraceDiskAlmostFull", site="full"}', value: 1}
          - {labels: '{alertname="MillraceDiskFills", site="fills"}', value: 1}
          - {labels: '{alertname="MillraceDiskDies", site="dying"}', value: 1}
          - {labels: '{alertname="MillraceDataNotVerified", site="unread"}', value: 1}
          - {labels: '{alertname="MillraceRejoinHangs", site="stuck"}', value: 1}
          - {labels: '{alertname="MillraceMemoryShort", site="small"}', value: 1}

  - name: load, leaders, releases
    interval: 1m
    input_series:
      - {series: 'millrace_log_sync_seconds_sum{job="millrace", site="steady"}', values: '0+6x1600'}
      - {series: 'millrace_log_sync_seconds_count{job="millrace", site="steady"}', values: '0+600x1600'}
      - {series: 'millrace_ingest_refused_requests_total{job="millrace", site="steady"}', values: '0x10 7x1590'}
      - {series: 'millrace_ingest_rejected_rows_total{job="millrace", site="steady"}', values: '0x10 7x1590'}
      - {series: 'millrace_raft_elections_total{job="millrace", site="steady"}', values: '0x10 5x1590'}
      - {series: 'millrace_raft_elections_total{job="millrace", site="sharded"}', values: '0x85 11x1515'}
      - {series: 'millrace_raft_leader{job="millrace", site="sharded", shard="0"}', values: '1x1600'}
      - {series: 'millrace_raft_leader{job="millrace", site="sharded", shard="1"}', values: '1x1600'}
      - {series: 'millrace_raft_leader{job="millrace", site="sharded", shard="2"}', values: '1x1600'}
      - {series: 'millrace_raft_leader{job="millrace", site="sharded", shard="3"}', values: '1x1600'}
      - {series: 'millrace_raft_leader{job="millrace", site="sharded", shard="4"}', values: '1x1600'}
      - {series: 'millrace_raft_leader{job="millrace", site="sharded", shard="5"}', values: '1x1600'}
      - {series: 'millrace_shard_series{job="millrace", site="steady", shard="0"}', values: '1000000x1600'}
      - {series: 'millrace_shard_series{job="millrace", site="churn", shard="0"}', values: '9000000x1600'}
      - {series: 'millrace_shard_retired_series{job="millrace", site="churn", shard="0"}', values: '8000000x1600'}
      - {series: 'millrace_build_info{job="millrace", site="steady", node="1", version="1"}', values: '1x100 stale'}
      - {series: 'millrace_build_info{job="millrace", site="steady", node="1", version="2"}', values: '_x100 1x1500'}
      - {series: 'millrace_build_info{job="millrace", site="steady", node="2", version="1"}', values: '1x200 stale'}
      - {series: 'millrace_build_info{job="millrace", site="steady", node="2", version="2"}', values: '_x200 1x1400'}
      - {series: 'millrace_tls_certificate_expires_seconds{job="millrace", site="steady"}', values: '9000000x1600'}
      - {series: 'millrace_tls_certificate_expires_seconds{job="millrace", site="expired"}', values: '1000000x1600'}
      - {series: 'millrace_log_sync_seconds_sum{job="millrace", site="slow"}', values: '0+6x1600'}
      - {series: 'millrace_log_sync_seconds_count{job="millrace", site="slow"}', values: '0+30x1600'}
      - {series: 'millrace_write_budget_exceeded{job="millrace", site="steady"}', values: '1x10 0x1590'}
      - {series: 'millrace_write_budget_exceeded{job="millrace", site="worn"}', values: '1x1600'}
      - {series: 'millrace_ingest_refused_requests_total{job="millrace", site="busy"}', values: '0+1x1600'}
      - {series: 'millrace_ingest_rejected_rows_total{job="millrace", site="wrong"}', values: '0+1x1600'}
      - {series: 'millrace_otlp_rejected_points_total{job="millrace", site="steady"}', values: '0x10 7x1590'}
      - {series: 'millrace_otlp_failed_requests_total{job="millrace", site="steady"}', values: '0x1600'}
      - {series: 'millrace_otlp_rejected_points_total{job="millrace", site="grpc"}', values: '0x1600'}
      - {series: 'millrace_otlp_failed_requests_total{job="millrace", site="grpc"}', values: '0+1x1600'}
      - {series: 'millrace_otlp_conflicts_total{job="millrace", site="forked"}', values: '0+1x1600'}
      - {series: 'millrace_raft_elections_total{job="millrace", site="restless"}', values: '0+2x1600'}
      - {series: 'millrace_shard_series{job="millrace", site="tags", shard="3"}', values: '9000000x1600'}
      - {series: 'millrace_tls_certificate_begins_seconds{job="millrace", site="steady", node="1"}', values: '0x1600'}
      - {series: 'millrace_tls_certificate_begins_seconds{job="millrace", site="aging", node="1"}', values: '-60000000x1600'}
      - {series: 'millrace_tls_certificate_expires_seconds{job="millrace", site="aging", node="1"}', values: '10000000x1600'}
      - {series: 'millrace_build_info{job="millrace", site="half", node="1", version="1"}', values: '1x1600'}
      - {series: 'millrace_build_info{job="millrace", site="half", node="2", version="2"}', values: '1x1600'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples: &loaded
          - {labels: '{alertname="MillraceCertificateEnds", site="expired"}', value: 1}
          - {labels: '{alertname="MillraceCertificateRenewalDue", site="aging"}', value: 1}
          - {labels: '{alertname="MillraceDiskSlow", site="slow"}', value: 1}
          - {labels: '{alertname="MillraceWriteBudgetExceeded", site="worn"}', value: 1}
          - {labels: '{alertname="MillraceWritesRefused", site="busy"}', value: 1}
          - {labels: '{alertname="MillraceRowsRejected", site="wrong"}', value: 1}
          - {labels: '{alertname="MillraceOtlpLosses", site="grpc"}', value: 1}
          - {labels: '{alertname="MillraceOtlpLosses", site="forked"}', value: 1}
          - {labels: '{alertname="MillraceLeadersChange", site="restless"}', value: 1}
          - {labels: '{alertname="MillraceSeriesLimitNear", site="tags"}', value: 1}
      - expr: count by (alertname, site) (ALERTS{alertstate="firing", alertname!="MillraceReleasesDiffer"})
        eval_time: 26h
        exp_samples: *loaded
      - expr: count by (alertname, site) (ALERTS{alertstate="firing", alertname="MillraceReleasesDiffer"})
        eval_time: 26h
        exp_samples:
          - {labels: '{alertname="MillraceReleasesDiffer", site="half"}', value: 1}

  - name: gateways
    interval: 1m
    input_series:
      - series: 'up{job="millrace_gateway", site="steady", node="1"}'
        values: '1x118 0x2'
      - series: 'up{job="millrace_gateway", site="troubled", node="1"}'
        values: '0x120'
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="MillraceGatewayDown", site="troubled"}', value: 1}

  - name: uplinks
    interval: 1m
    input_series:
      - series: 'millrace_uplink_expires_seconds{job="millrace", site="steady", node="1", uplink="hq", database="d"}'
        values: '3590x120'
      - series: 'millrace_uplink_backlog_age_seconds{job="millrace", site="steady", node="1", uplink="hq", database="d"}'
        values: '10x120'
      - series: 'millrace_uplink_expires_seconds{job="millrace", site="troubled", node="1", uplink="hq", database="d"}'
        values: '80000x120'
      - series: 'millrace_uplink_backlog_age_seconds{job="millrace", site="troubled", node="1", uplink="hq", database="d"}'
        values: '500000x120'
      - series: 'millrace_uplink_expires_seconds{job="millrace", site="patient", node="1", uplink="hq", database="d"}'
        values: '90000x120'
      - series: 'millrace_uplink_backlog_age_seconds{job="millrace", site="patient", node="1", uplink="hq", database="d"}'
        values: '500000x120'
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="MillraceUplinkBacklogExpires", site="troubled"}', value: 1}

  - name: stale copies
    interval: 1m
    input_series:
      - {series: 'millrace_old_copies{job="millrace", site="steady"}', values: '0x86 1x4'}
      - {series: 'millrace_old_copies{job="millrace", site="troubled"}', values: '1x90'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="MillraceOldCopy", site="troubled"}', value: 1}

  - name: members and moves
    interval: 1m
    input_series:
      - {series: 'millrace_site_nodes{job="millrace", site="steady", node="1", state="active"}', values: '3x90'}
      - {series: 'millrace_site_nodes{job="millrace", site="steady", node="1", state="dead"}', values: '0x90'}
      - {series: 'millrace_site_nodes{job="millrace", site="steady", node="1", state="leaving"}', values: '0x90'}
      - {series: 'millrace_site_under_replicated_shards{job="millrace", site="steady", node="1"}', values: '0x50 4x40'}
      - {series: 'millrace_site_moving_shards{job="millrace", site="steady", node="1"}', values: '0x90'}
      - {series: 'millrace_arbiter_single_copy_shards{job="millrace", site="steady"}', values: '0x86 1x4'}
      - {series: 'millrace_site_under_replicated_shards{job="millrace", site="one-view", node="1"}', values: '4x90'}
      - {series: 'millrace_site_under_replicated_shards{job="millrace", site="one-view", node="2"}', values: '0x90'}
      - {series: 'millrace_site_nodes{job="millrace", site="bereaved", node="1", state="dead"}', values: '1x90'}
      - {series: 'millrace_site_nodes{job="millrace", site="bereaved", node="2", state="dead"}', values: '1x90'}
      - {series: 'millrace_site_under_replicated_shards{job="millrace", site="bereaved", node="1"}', values: '4x90'}
      - {series: 'millrace_site_moving_shards{job="millrace", site="copying", node="1"}', values: '1x90'}
      - {series: 'millrace_site_copied_bytes{job="millrace", site="copying", node="1"}', values: '0+1000x90'}
      - {series: 'millrace_rejoining_groups{job="millrace", site="copying", node="1"}', values: '1x90'}
      - {series: 'millrace_site_moving_shards{job="millrace", site="small-steps", node="1"}', values: '1x90'}
      - {series: 'millrace_site_map_version{job="millrace", site="small-steps", node="1"}', values: '1+1x90'}
      - {series: 'millrace_site_moving_shards{job="millrace", site="stalled", node="1"}', values: '1x90'}
      - {series: 'millrace_site_copied_bytes{job="millrace", site="stalled", node="1"}', values: '0+1000x40 40000x50'}
      - {series: 'millrace_site_map_version{job="millrace", site="stalled", node="1"}', values: '7x90'}
      - {series: 'millrace_site_nodes{job="millrace", site="no-room", node="1", state="leaving"}', values: '1x90'}
      - {series: 'millrace_arbiter_single_copy_shards{job="millrace", site="pair"}', values: '2x90'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="MillraceUnderReplicated", site="bereaved"}', value: 1}
          - {labels: '{alertname="MillraceMoveStuck", site="stalled"}', value: 1}
          - {labels: '{alertname="MillraceMoveStuck", site="no-room"}', value: 1}
          - {labels: '{alertname="MillraceSingleCopy", site="pair"}', value: 1}

  - name: rules
    interval: 1m
    input_series:
      - {series: 'millrace_rules_digest{job="millrace", site="steady", node="a"}', values: '1x60 2x30'}
      - {series: 'millrace_rules_digest{job="millrace", site="steady", node="b"}', values: '1x70 2x20'}
      - {series: 'millrace_rules_digest{job="millrace", site="mixed", node="a"}', values: '1x90'}
      - {series: 'millrace_rules_digest{job="millrace", site="mixed", node="b"}', values: '2x90'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="MillraceRuleFilesDiffer", site="mixed"}', value: 1}

  - name: continuous queries
    interval: 1m
    input_series:
      - {series: 'millrace_rollup_overdue_seconds{job="millrace", site="steady", query="q"}', values: '0x80 0+60x10'}
      - {series: 'millrace_rollup_overdue_seconds{job="millrace", site="failing", query="q"}', values: '0+60x90'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="MillraceRollupOverdue", site="failing"}', value: 1}

  - name: OPC UA
    interval: 1m
    input_series:
      - series: 'millrace_gateway_opcua_clock_offset_seconds{job="millrace_gateway", site="steady", node="1"}'
        values: '0x100 9x20'
      - series: 'millrace_gateway_opcua_clock_offset_seconds{job="millrace_gateway", site="unset", node="1"}'
        values: '3600x120'
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="MillraceOpcuaClockOff", site="unset"}', value: 1}

  - name: problems
    interval: 1m
    input_series:
      - series: 'millrace_problem{job="millrace", site="steady", node="1", id="a", severity="critical"}'
        values: '_x8 1x1'
      - series: 'millrace_problem{job="millrace", site="troubled", node="1", id="a", severity="critical"}'
        values: '1x10'
      - series: 'millrace_problem{job="millrace", site="troubled", node="2", id="a", severity="critical"}'
        values: '1x10'
      - series: 'millrace_problem{job="millrace", site="troubled", node="2", id="b", severity="warning"}'
        values: '1x10'
    promql_expr_test:
      - expr: count by (alertname, site, severity) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="MillraceProblem", site="troubled", severity="critical"}', value: 1}
          - {labels: '{alertname="MillraceProblem", site="troubled", severity="warning"}', value: 1}

  - name: acknowledged problems
    interval: 1m
    input_series:
      - {series: 'millrace_ready{job="millrace", site="known", node="2"}', values: '1x90'}
      - {series: 'up{job="millrace", site="known", node="1"}', values: '0x90'}
      - {series: 'millrace_site_under_replicated_shards{job="millrace", site="known"}', values: '4x90'}
      - {series: 'millrace_arbiter_single_copy_shards{job="millrace", site="known"}', values: '4x90'}
      - {series: 'millrace_problem_acknowledged{site="known", kind="node_down", subject="node 1"}', values: '1x90'}
      - {series: 'up{job="millrace_gateway", site="known"}', values: '0x90'}
      - {series: 'millrace_problem_acknowledged{site="known", kind="flow_stopped", subject="gateway a"}', values: '1x90'}
      - {series: 'millrace_gateway_opcua_collecting{job="millrace_gateway", site="known"}', values: '0x90'}
      - {series: 'up{job="millrace_gateway", site="other"}', values: '0x90'}
      - {series: 'millrace_problem_acknowledged{site="other", kind="flow_stopped", subject="opcua a"}', values: '1x90'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="MillraceGatewayDown", site="other"}', value: 1}
