---
# promtool test rules tests/fleet/alerts.yml
#
# A site is named after what it suffers. Each question is for all alerts of all sites that fire at a time, so a missing
# one and one too many both fail. Site steady has every metric, and is never in an answer.
rule_files:
  - ../../ansible/roles/observe/files/alerts.yml
evaluation_interval: 2m

tests:
  - name: nodes that are down or not ready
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
          - {labels: '{alertname="MillraceNodeNotReady", site="minority"}', value: 1}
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
      - {series: 'millrace_damaged_files{job="millrace", site="steady"}', values: '0x1000'}
      - {series: 'millrace_damage_found_total{job="millrace", site="steady"}', values: '0x100 1x900'}
      - {series: 'process_uptime_seconds{job="millrace", site="steady"}', values: '0+240x1000'}
      - {series: 'millrace_scrub_last_complete_seconds{job="millrace", site="steady"}', values: '0x250 60000x250 120000x500'}
      - {series: 'millrace_rejoining_groups{job="millrace", site="steady"}', values: '4 4 0x998'}
      - {series: 'millrace_disk_size_bytes{job="millrace", site="full"}', values: '100x1000'}
      - {series: 'millrace_disk_free_bytes{job="millrace", site="full"}', values: '4x1000'}
      - {series: 'millrace_disk_size_bytes{job="millrace", site="fills"}', values: '1000x1000'}
      - {series: 'millrace_disk_free_bytes{job="millrace", site="fills"}', values: '1000-0.85x1000'}
      - {series: 'millrace_damaged_files{job="millrace", site="damaged"}', values: '2x1000'}
      - {series: 'millrace_damage_found_total{job="millrace", site="dying"}', values: '0x10 3x990'}
      - {series: 'process_uptime_seconds{job="millrace", site="unread"}', values: '0+240x1000'}
      - {series: 'millrace_scrub_last_complete_seconds{job="millrace", site="unread"}', values: '0x1000'}
      - {series: 'millrace_rejoining_groups{job="millrace", site="stuck"}', values: '4x1000'}
      - {series: 'millrace_memory_short{job="millrace", site="steady"}', values: '0x358 1 0x640'}
      - {series: 'millrace_memory_short{job="millrace", site="small"}', values: '1x1000'}
      - {series: 'millrace_memory_names_bytes{job="millrace", site="steady"}', values: '80x1000'}
      - {series: 'millrace_memory_names_limit_bytes{job="millrace", site="steady"}', values: '100x1000'}
      - {series: 'millrace_memory_names_bytes{job="millrace", site="wordy"}', values: '95x1000'}
      - {series: 'millrace_memory_names_limit_bytes{job="millrace", site="wordy"}', values: '100x1000'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 24h
        exp_samples:
          - {labels: '{alertname="MillraceDiskAlmostFull", site="full"}', value: 1}
          - {labels: '{alertname="MillraceDataDamaged", site="damaged"}', value: 1}
          - {labels: '{alertname="MillraceDiskDies", site="dying"}', value: 1}
          - {labels: '{alertname="MillraceRejoinHangs", site="stuck"}', value: 1}
          - {labels: '{alertname="MillraceMemoryShort", site="small"}', value: 1}
          - {labels: '{alertname="MillraceNamesLimitNear", site="wordy"}', value: 1}
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 64h
        exp_samples:
          - {labels: '{alertname="MillraceDiskAlmostFull", site="full"}', value: 1}
          - {labels: '{alertname="MillraceDiskFills", site="fills"}', value: 1}
          - {labels: '{alertname="MillraceDataDamaged", site="damaged"}', value: 1}
          - {labels: '{alertname="MillraceDiskDies", site="dying"}', value: 1}
          - {labels: '{alertname="MillraceDataNotVerified", site="unread"}', value: 1}
          - {labels: '{alertname="MillraceRejoinHangs", site="stuck"}', value: 1}
          - {labels: '{alertname="MillraceMemoryShort", site="small"}', value: 1}
          - {labels: '{alertname="MillraceNamesLimitNear", site="wordy"}', value: 1}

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
      - {series: 'millrace_tls_problem{job="millrace", site="rejected", node="1", reason="rejects_ours"}', values: '1x1600'}
      - {series: 'millrace_build_info{job="millrace", site="half", node="1", version="1"}', values: '1x1600'}
      - {series: 'millrace_build_info{job="millrace", site="half", node="2", version="2"}', values: '1x1600'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples: &loaded
          - {labels: '{alertname="MillraceCertificateEnds", site="expired"}', value: 1}
          - {labels: '{alertname="MillraceCertificateRenewalDue", site="aging"}', value: 1}
          - {labels: '{alertname="MillraceTlsProblem", site="rejected"}', value: 1}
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

  - name: quotas and settings
    interval: 1m
    input_series:
      - {series: 'millrace_quota_used_ratio{job="millrace", site="steady", kind="names"}', values: '0.85x90'}
      - {series: 'millrace_quota_used_ratio{job="millrace", site="ids", kind="series"}', values: '0x60 1x30'}
      - {series: 'millrace_setting_differs{job="millrace", site="steady", server="2"}', values: '_x60 1x30'}
      - {series: 'millrace_setting_differs{job="millrace", site="open", server="2"}', values: '1x90'}
      - {series: 'millrace_documents_errors{job="millrace", site="steady"}', values: '0x85 1x5'}
      - {series: 'millrace_documents_errors{job="millrace", site="stuck"}', values: '0x60 1x30'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="MillraceQuotaNear", site="ids"}', value: 1}
          - {labels: '{alertname="MillraceSettingsDiffer", site="open"}', value: 1}
          - {labels: '{alertname="MillraceDocumentNotApplied", site="stuck"}', value: 1}

  - name: MQTT
    interval: 1m
    input_series:
      - {series: 'millrace_mqtt_broker_up{job="millrace", site="steady", node="1", broker="a"}', values: '1x55 0x5'}
      - {series: 'millrace_mqtt_broker_up{job="millrace", site="steady", node="2", broker="a"}', values: '0x55 1x5'}
      - {series: 'millrace_mqtt_broker_up{job="millrace", site="deaf", node="1", broker="a"}', values: '1x60'}
      - {series: 'millrace_mqtt_broker_up{job="millrace", site="deaf", node="1", broker="b"}', values: '0x58 1 0'}
      - {series: 'millrace_mqtt_messages_total{job="millrace", site="steady", outcome="stored"}', values: '0+9x60'}
      - {series: 'millrace_mqtt_messages_total{job="millrace", site="steady", outcome="rejected"}', values: '0x50 7x10'}
      - {series: 'millrace_mqtt_messages_total{job="millrace", site="garbled", outcome="rejected"}', values: '0+1x60'}
      - {series: 'millrace_mqtt_stalled_edge_nodes{job="millrace", site="steady"}', values: '0x58 1 0'}
      - {series: 'millrace_mqtt_stalled_edge_nodes{job="millrace", site="unborn"}', values: '0x50 1x9'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="MillraceMqttBrokerDown", site="deaf"}', value: 1}
          - {labels: '{alertname="MillraceMqttRejected", site="garbled"}', value: 1}
          - {labels: '{alertname="MillraceSparkplugStalled", site="unborn"}', value: 1}

  - name: lost messages
    interval: 1m
    input_series:
      - {series: 'millrace_mqtt_left_out_values_total{job="millrace", site="steady"}', values: '0x110 7x10'}
      - {series: 'millrace_mqtt_discarded_messages_total{job="millrace", site="steady"}', values: '0x10 7x110'}
      - {series: 'millrace_mqtt_blocked{job="millrace", site="steady"}', values: '0x114 1x5'}
      - {series: 'millrace_mqtt_left_out_values_total{job="millrace", site="mqtt"}', values: '0+1x120'}
      - {series: 'millrace_mqtt_discarded_messages_total{job="millrace", site="mqtt"}', values: '0x100 7x20'}
      - {series: 'millrace_mqtt_blocked{job="millrace", site="mqtt"}', values: '0x100 1x20'}
      - series: 'millrace_gateway_coap_left_out_values_total{job="millrace_gateway", site="coap"}'
        values: '0+1x120'
      - series: 'millrace_gateway_coap_discarded_requests_total{job="millrace_gateway", site="coap"}'
        values: '0x100 7x20'
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="MillraceValuesLeftOut", site="mqtt"}', value: 1}
          - {labels: '{alertname="MillraceValuesLeftOut", site="coap"}', value: 1}
          - {labels: '{alertname="MillraceMessagesDiscarded", site="mqtt"}', value: 1}
          - {labels: '{alertname="MillraceMessagesDiscarded", site="coap"}', value: 1}
          - {labels: '{alertname="MillraceMqttBlocked", site="mqtt"}', value: 1}

  - name: gateways
    interval: 1m
    input_series:
      - series: 'millrace_gateway_rows_dropped_total{job="millrace_gateway", site="steady", node="1"}'
        values: '0x10 4x110'
      - series: 'millrace_gateway_rows_rejected_total{job="millrace_gateway", site="steady", node="1"}'
        values: '0x120'
      - series: 'millrace_gateway_rows_dropped_total{job="millrace_gateway", site="troubled", node="1"}'
        values: '0x100 4x20'
      - series: 'millrace_gateway_rows_rejected_total{job="millrace_gateway", site="troubled", node="1"}'
        values: '0x120'
      - series: 'millrace_gateway_bus_polling{job="millrace_gateway", site="steady", node="1"}'
        values: '0x120'
      - series: 'millrace_gateway_bus_polling{job="millrace_gateway", site="steady", node="2"}'
        values: '1x120'
      - series: 'millrace_gateway_bus_polling{job="millrace_gateway", site="troubled", node="1"}'
        values: '1x100 0x20'
      - series: 'millrace_gateway_slots_missed_total{job="millrace_gateway", site="steady", node="1"}'
        values: '9x120'
      - series: 'millrace_gateway_slots_missed_total{job="millrace_gateway", site="troubled", node="1"}'
        values: '0x100 4x20'
      - series: 'millrace_gateway_polls_failed_total{job="millrace_gateway", site="steady", node="1"}'
        values: '0x115 1x5'
      - series: 'millrace_gateway_polls_failed_total{job="millrace_gateway", site="troubled", node="1"}'
        values: '0+1x120'
      - series: 'millrace_gateway_polls_partial_total{job="millrace_gateway", site="partial", node="1"}'
        values: '0+1x120'
      - series: 'millrace_gateway_reload_failed{job="millrace_gateway", site="steady", node="1"}'
        values: '0x120'
      - series: 'millrace_gateway_reload_failed{job="millrace_gateway", site="troubled", node="1"}'
        values: '1x120'
      - series: 'up{job="millrace_gateway", site="steady", node="1"}'
        values: '1x118 0x2'
      - series: 'up{job="millrace_gateway", site="troubled", node="1"}'
        values: '0x120'
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="MillraceGatewayLosesRows", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceGatewayBusNotPolled", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceGatewayMissesSlots", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceGatewayDeviceFails", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceGatewayDeviceFails", site="partial"}', value: 1}
          - {labels: '{alertname="MillraceGatewayReloadFailed", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceGatewayDown", site="troubled"}', value: 1}

  - name: uplinks
    interval: 1m
    input_series:
      - series: 'millrace_uplink_has_sender{job="millrace", site="steady", node="1", uplink="hq", database="d"}'
        values: '1x115 0x5'
      - series: 'millrace_uplink_has_sender{job="millrace", site="steady", node="2", uplink="hq", database="d"}'
        values: '0x120'
      - series: 'millrace_uplink_has_sender{job="millrace", site="troubled", node="1", uplink="hq", database="d"}'
        values: '0x120'
      - series: 'millrace_uplink_lag_seconds{job="millrace", site="steady", node="1", uplink="hq", database="d"}'
        values: '10x120'
      - series: 'millrace_uplink_lag_seconds{job="millrace", site="troubled", node="1", uplink="hq", database="d"}'
        values: '0+60x120'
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
      - series: 'millrace_uplink_losses_total{job="millrace", site="steady", node="1", uplink="hq", database="d"}'
        values: '0x10 4x110'
      - series: 'millrace_uplink_losses_total{job="millrace", site="troubled", node="1", uplink="hq", database="d"}'
        values: '0x100 4x20'
      - series: 'millrace_uplink_refused_rows_total{job="millrace", site="steady", node="1", uplink="hq", database="d"}'
        values: '9x120'
      - series: 'millrace_uplink_refused_rows_total{job="millrace", site="troubled", node="1", uplink="hq", database="d"}'
        values: '0+1x120'
      - {series: 'millrace_uplink_sources_refused{job="millrace", site="steady", node="1"}', values: '0x115 1x5'}
      - {series: 'millrace_uplink_sources_refused{job="millrace", site="troubled", node="1"}', values: '1x120'}
      - series: 'millrace_uplink_deletes_skipped{job="millrace", site="steady", node="1", uplink="hq", database="d"}'
        values: '0x120'
      - series: 'millrace_uplink_deletes_skipped{job="millrace", site="troubled", node="1", uplink="hq", database="d"}'
        values: '2x120'
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="MillraceUplinkNoSender", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceUplinkLags", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceUplinkBacklogExpires", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceUplinkLostRows", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceUplinkRowsRefused", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceUplinkSourceRefused", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceUplinkDeletesSkipped", site="troubled"}', value: 1}

  - name: clocks, seals and copies
    interval: 1m
    input_series:
      - {series: 'millrace_clock_trusted{job="millrace", site="steady"}', values: '1x86 0x4'}
      - {series: 'millrace_clock_trusted{job="millrace", site="troubled"}', values: '0x90'}
      - {series: 'millrace_retention_waits{job="millrace", site="steady"}', values: '0x86 1x4'}
      - {series: 'millrace_retention_waits{job="millrace", site="troubled"}', values: '1x90'}
      - {series: 'millrace_disk_seals_failing{job="millrace", site="steady"}', values: '0x86 1x4'}
      - {series: 'millrace_disk_seals_failing{job="millrace", site="troubled"}', values: '1x90'}
      - {series: 'millrace_old_copies{job="millrace", site="steady"}', values: '0x86 1x4'}
      - {series: 'millrace_old_copies{job="millrace", site="troubled"}', values: '1x90'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="MillraceClockWrong", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceRetentionWaits", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceSealsFail", site="troubled"}', value: 1}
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
          - {labels: '{alertname="MillraceNodeDead", site="bereaved"}', value: 1}
          - {labels: '{alertname="MillraceUnderReplicated", site="bereaved"}', value: 1}
          - {labels: '{alertname="MillraceMoveStuck", site="stalled"}', value: 1}
          - {labels: '{alertname="MillraceMoveStuck", site="no-room"}', value: 1}
          - {labels: '{alertname="MillraceSingleCopy", site="pair"}', value: 1}

  - name: rules and notifications
    interval: 1m
    input_series:
      - {series: 'millrace_rules_failing{job="millrace", site="steady"}', values: '0x85 1x5'}
      - {series: 'millrace_rules_digest{job="millrace", site="steady", node="a"}', values: '1x60 2x30'}
      - {series: 'millrace_rules_digest{job="millrace", site="steady", node="b"}', values: '1x70 2x20'}
      - {series: 'millrace_alertmanager_failing{job="millrace", site="steady"}', values: '0x85 1x5'}
      - {series: 'millrace_rules_failing{job="millrace", site="failing"}', values: '1x90'}
      - {series: 'millrace_rules_reload_failed{job="millrace", site="typo"}', values: '1x90'}
      - {series: 'millrace_rules_digest{job="millrace", site="mixed", node="a"}', values: '1x90'}
      - {series: 'millrace_rules_digest{job="millrace", site="mixed", node="b"}', values: '2x90'}
      - {series: 'millrace_alertmanager_failing{job="millrace", site="mute"}', values: '1x90'}
      - {series: 'millrace_webhook_failing{job="millrace", site="steady"}', values: '0x85 1x5'}
      - {series: 'millrace_webhook_lost{job="millrace", site="steady"}', values: '3x80 0x10'}
      - {series: 'millrace_webhook_failing{job="millrace", site="mute"}', values: '1x90'}
      - {series: 'millrace_webhook_lost{job="millrace", site="mute"}', values: '0x88 2x2'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="MillraceRulesFailing", site="failing"}', value: 1}
          - {labels: '{alertname="MillraceRulesFailing", site="typo"}', value: 1}
          - {labels: '{alertname="MillraceRuleFilesDiffer", site="mixed"}', value: 1}
          - {labels: '{alertname="MillraceAlertsNotSent", site="mute"}', value: 1}
          - {labels: '{alertname="MillraceWebhookFailing", site="mute"}', value: 1}
          - {labels: '{alertname="MillraceWebhookLost", site="mute"}', value: 1}

  - name: continuous queries
    interval: 1m
    input_series:
      - {series: 'millrace_rollup_overdue_seconds{job="millrace", site="steady", query="q"}', values: '0x80 0+60x10'}
      - {series: 'millrace_rollup_rejected_rows_total{job="millrace", site="steady"}', values: '0x10 5x80'}
      - {series: 'millrace_rollup_overdue_seconds{job="millrace", site="failing", query="q"}', values: '0+60x90'}
      - {series: 'millrace_rollup_rejected_rows_total{job="millrace", site="conflict"}', values: '0x80 5x10'}
      - {series: 'millrace_rollup_lost_windows{job="millrace", site="steady", query="q"}', values: '0x10 5x80'}
      - {series: 'millrace_rollup_lost_windows{job="millrace", site="late", query="q"}', values: '0x80 5x10'}
      - {series: 'millrace_dropped_unread_rows_total{job="millrace", site="steady"}', values: '0x10 5x80'}
      - {series: 'millrace_dropped_unread_rows_total{job="millrace", site="hasty"}', values: '0x80 5x10'}
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="MillraceRollupOverdue", site="failing"}', value: 1}
          - {labels: '{alertname="MillraceRollupRowsRejected", site="conflict"}', value: 1}
          - {labels: '{alertname="MillraceRollupWindowsLost", site="late"}', value: 1}
          - {labels: '{alertname="MillraceUnreadRowsDropped", site="hasty"}', value: 1}

  - name: OPC UA
    interval: 1m
    input_series:
      - series: 'millrace_gateway_opcua_collecting{job="millrace_gateway", site="steady", node="1"}'
        values: '0x120'
      - series: 'millrace_gateway_opcua_collecting{job="millrace_gateway", site="steady", node="2"}'
        values: '1x118 0x2'
      - series: 'millrace_gateway_opcua_collecting{job="millrace_gateway", site="cut", node="1"}'
        values: '1x100 0x20'
      - series: 'millrace_gateway_opcua_gaps_total{job="millrace_gateway", site="steady", node="1"}'
        values: '0x10 1x110'
      - series: 'millrace_gateway_opcua_overflows_total{job="millrace_gateway", site="steady", node="1"}'
        values: '0x120'
      - series: 'millrace_gateway_opcua_gaps_total{job="millrace_gateway", site="gap", node="1"}'
        values: '0x100 1x20'
      - series: 'millrace_gateway_opcua_overflows_total{job="millrace_gateway", site="gap", node="1"}'
        values: '0x120'
      - series: 'millrace_gateway_opcua_gaps_total{job="millrace_gateway", site="slow", node="1"}'
        values: '0x120'
      - series: 'millrace_gateway_opcua_overflows_total{job="millrace_gateway", site="slow", node="1"}'
        values: '0x100 1x20'
      - series: 'millrace_gateway_opcua_refused_variables{job="millrace_gateway", site="steady", node="1"}'
        values: '0x115 1x5'
      - series: 'millrace_gateway_opcua_refused_variables{job="millrace_gateway", site="refused", node="1"}'
        values: '2x120'
      - series: 'millrace_gateway_opcua_left_out_values_total{job="millrace_gateway", site="long", node="1"}'
        values: '0+1x120'
      - series: 'millrace_gateway_opcua_clock_offset_seconds{job="millrace_gateway", site="steady", node="1"}'
        values: '0x100 9x20'
      - series: 'millrace_gateway_opcua_clock_offset_seconds{job="millrace_gateway", site="unset", node="1"}'
        values: '3600x120'
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 120m
        exp_samples:
          - {labels: '{alertname="MillraceOpcuaNotCollected", site="cut"}', value: 1}
          - {labels: '{alertname="MillraceOpcuaLosesSamples", site="gap"}', value: 1}
          - {labels: '{alertname="MillraceOpcuaLosesSamples", site="slow"}', value: 1}
          - {labels: '{alertname="MillraceOpcuaRefusesVariables", site="refused"}', value: 1}
          - {labels: '{alertname="MillraceOpcuaRefusesVariables", site="long"}', value: 1}
          - {labels: '{alertname="MillraceOpcuaClockOff", site="unset"}', value: 1}

  - name: scraping
    interval: 1m
    input_series:
      - series: 'millrace_gateway_scrape_failing_targets{job="millrace_gateway", site="steady", scrape_job="a"}'
        values: '0x85 1x5'
      - series: 'millrace_gateway_scrape_failing_targets{job="millrace_gateway", site="steady", scrape_job="monitoring-nodes"}'
        values: '1x90'
      - series: 'millrace_gateway_scrape_failing_targets{job="millrace_gateway", site="troubled", scrape_job="a"}'
        values: '1x90'
      - series: 'millrace_gateway_scrape_left_out_samples_total{job="millrace_gateway", site="steady", scrape_job="a"}'
        values: '0x10 5x80'
      - series: 'millrace_gateway_scrape_left_out_samples_total{job="millrace_gateway", site="troubled", scrape_job="a"}'
        values: '0+1x90'
      - series: 'millrace_gateway_scrape_active{job="millrace_gateway", site="steady", scrape_job="a"}'
        values: '1x87 0x3'
      - series: 'millrace_gateway_scrape_active{job="millrace_gateway", site="troubled", scrape_job="a"}'
        values: '0x90'
    promql_expr_test:
      - expr: count by (alertname, site) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="MillraceScrapeFails", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceScrapeLeavesOutSamples", site="troubled"}', value: 1}
          - {labels: '{alertname="MillraceScrapeNotRunning", site="troubled"}', value: 1}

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
