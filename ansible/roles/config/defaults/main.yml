---
millrace_settings: {}
millrace_log_writes_per_day: ""
millrace_log_writes_burst: ""
millrace_otlp_promote: []
millrace_quota_names_percent: 0
millrace_quota_series_percent: 0
millrace_rejected_bytes: ""
millrace_rejected_retention: ""
millrace_mqtt_port: 0
millrace_mqtt_database: ""
millrace_mqtt_rules: []
millrace_mqtt_brokers: []
millrace_rule_files: []
millrace_webhook_files: []
millrace_rules: {}
millrace_alertmanager: {}
millrace_overwrite_edits: false
