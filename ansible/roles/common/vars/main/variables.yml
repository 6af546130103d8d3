---
# The variables that users set. tests/fleet/test_collection.py holds both lists to what the collection defines.
millrace_common_public: >-
  millrace_address millrace_alertmanager millrace_arbiter millrace_backup_dir millrace_backup_every millrace_backup_keep
  millrace_backup_local millrace_backup_reserve_mib millrace_backup_schedule millrace_backup_scheduled_dir
  millrace_backup_to millrace_balance millrace_browser_names millrace_clients millrace_clock_servers
  millrace_cluster_timeout millrace_cluster_version millrace_databases millrace_databases_force millrace_dead_after
  millrace_disk_device millrace_disk_type
  millrace_domain millrace_finalize millrace_firewall_admins millrace_firewall_clients millrace_firewall_rules
  millrace_firewall_ssh_port millrace_gateway millrace_gateway_metrics_port millrace_install_package
  millrace_install_version millrace_loadgen_options millrace_log_writes_burst millrace_log_writes_per_day
  millrace_managed millrace_members_timeout millrace_monitoring millrace_move_rate millrace_mqtt_brokers
  millrace_mqtt_database millrace_mqtt_port millrace_mqtt_rules millrace_node_id millrace_otlp_promote
  millrace_overwrite_edits millrace_own_variables millrace_packages millrace_pki_aliases millrace_pki_days
  millrace_pki_deny millrace_pki_dir millrace_pki_lost millrace_pki_passphrase millrace_pki_renew
  millrace_pki_renew_days millrace_pki_step millrace_preflight_clock_spread_s millrace_preflight_disk_mib
  millrace_preflight_may_be_empty millrace_preflight_memory_mib millrace_preflight_restores millrace_quota_names_percent
  millrace_quota_series_percent millrace_rejected_bytes millrace_rejected_retention millrace_remove_erase
  millrace_remove_fewer_copies millrace_replace millrace_replicas millrace_report millrace_restore_erase
  millrace_restore_from millrace_restore_split millrace_restore_without_key millrace_rotate_force millrace_rule_files
  millrace_restore_via_controller
  millrace_rules millrace_server_certificates millrace_service_limits millrace_service_rejoin millrace_settings
  millrace_site millrace_site_group millrace_sql_databases millrace_sql_listen millrace_sql_port millrace_state
  millrace_stored_documents millrace_stored_force millrace_stored_secrets millrace_stored_settings millrace_tls_mode
  millrace_tuning_sysctl millrace_uplinks millrace_verify_certificate_days millrace_version millrace_webhook_files
  millrace_zone

# The variables that roles and playbooks set for themselves.
millrace_common_internal: >-
  millrace_access_centers millrace_access_checked millrace_access_devices millrace_access_file millrace_access_help
  millrace_access_here millrace_access_known millrace_access_list millrace_access_no_limits millrace_access_now
  millrace_access_sites millrace_access_token millrace_access_wanted millrace_backup_archive millrace_backup_begun
  millrace_backup_fault millrace_backup_fetched millrace_backup_made millrace_backup_name millrace_backup_newest
  millrace_backup_placed millrace_backup_read millrace_backup_site_key millrace_backup_size millrace_backup_source
  millrace_backup_cluster millrace_backup_invited millrace_backup_on_hosts millrace_backup_restorers millrace_backup_seen
  millrace_backup_identified
  millrace_backup_units millrace_backup_user millrace_blank millrace_cluster_awaits_map millrace_cluster_excuses_copies
  millrace_cluster_wait millrace_common_converts millrace_common_excuses_down millrace_common_internal
  millrace_common_keepalive millrace_common_look millrace_common_public millrace_common_removes millrace_common_reports
  millrace_common_unknown millrace_config_all millrace_config_base millrace_config_budget millrace_config_closed
  millrace_config_compared
  millrace_config_credentials millrace_config_explained millrace_config_found millrace_config_joins
  millrace_config_judge millrace_config_managed millrace_config_mqtt millrace_config_nodes millrace_config_otlp
  millrace_config_quotas millrace_config_rejected millrace_config_rules millrace_config_secrets millrace_config_secure
  millrace_databases_applied millrace_databases_settings millrace_databases_targets
  millrace_disk_assertion millrace_disk_found millrace_disk_uuid millrace_firewall_file millrace_firewall_text
  millrace_firewall_trial_s millrace_gateway_all millrace_gateway_enabled millrace_gateway_is_wanted
  millrace_gateway_listed millrace_gateway_nodes millrace_gateway_opcua millrace_gateway_scrape millrace_gateway_state
  millrace_gateway_step millrace_gateway_stopped millrace_gateway_token millrace_gateway_uplinks millrace_has_tls
  millrace_install_bundle millrace_install_done millrace_install_extras millrace_install_file millrace_install_missing
  millrace_install_name millrace_install_source millrace_install_step millrace_install_there millrace_installed
  millrace_is_first millrace_is_joining millrace_is_managed millrace_loadgen_run millrace_looks millrace_machine
  millrace_managed_invited millrace_managed_monitor millrace_managed_settings millrace_managed_uplinks millrace_mates
  millrace_members_changes millrace_members_move millrace_members_options millrace_members_postponed
  millrace_members_requested millrace_members_set millrace_members_started millrace_members_wait millrace_new_config
  millrace_nodes millrace_note_restart millrace_observe_config millrace_observe_managed millrace_observe_pki
  millrace_observe_secure millrace_observe_sites millrace_own_address millrace_pki_advice millrace_pki_asked
  millrace_pki_authority millrace_pki_due millrace_pki_in_use millrace_pki_info millrace_pki_is_held millrace_pki_issuer
  millrace_pki_names millrace_pki_own_names millrace_pki_placed millrace_pki_present millrace_pki_request
  millrace_pki_serial millrace_pki_signed millrace_pki_signed_note millrace_pki_signer millrace_pki_signer_text
  millrace_pki_trusted millrace_pki_used millrace_plan millrace_running millrace_service_file millrace_site_dir
  millrace_site_label millrace_socket millrace_sql_listed millrace_sql_served millrace_sql_versions millrace_stored
  millrace_turn millrace_units millrace_verify_doctor millrace_verify_faults millrace_verify_machine
  millrace_verify_site millrace_verify_status millrace_verify_warnings

# One message for each millrace_* variable that neither the collection nor millrace_own_variables defines.
millrace_common_unknown: >-
  {%- set public = millrace_common_public.split() -%}
  {%- set own = '(' ~ (millrace_own_variables | join('|')) ~ ')$' -%}
  {%- set messages = [] -%}
  {%- for name in query('ansible.builtin.varnames', '^millrace_') | difference(public + millrace_common_internal.split())
      | reject('match', own) | sort -%}
  {%- set similar = public | select('match', name[:12] | regex_escape) | join(', ') -%}
  {%- set _ = messages.append('Unknown variable ' ~ name ~ (' (similar: ' ~ similar ~ ')' if similar else '') ~ '.') -%}
  {%- endfor -%}
  {{ messages }}
