---
millrace_config_all: >-
  {{ millrace_config_base | combine(millrace_config_managed if millrace_is_managed else
                                    millrace_config_secure if millrace_has_tls else {},
                                    millrace_config_budget, millrace_config_mqtt, millrace_config_rules,
                                    millrace_config_quotas, millrace_config_rejected, millrace_config_otlp,
                                    {'cluster': {'join': true}} if millrace_config_joins and not millrace_is_managed else {},
                                    millrace_settings, millrace_config_closed, recursive=true) }}
# A new site that needs no tokens takes rows as soon as it runs, and would create a declared database without its limits.
# So it starts without MQTT, and creates no database by itself. The role members writes the real settings afterward.
millrace_config_closed: >-
  {{ {'databases': {'auto_create': false}, 'mqtt': {'port': 0, 'brokers': []}}
     if millrace_databases | default([]) and millrace_tls_mode != 'demand' and not millrace_is_managed
        and millrace_plan.is_new and not millrace_preflight_restores | default(false) else {} }}
millrace_config_base:
  node:
    id: "{{ millrace_node_id | int }}"
    name: "{{ inventory_hostname }}"
    data_dir: /var/lib/millrace
  listen:
    host: "{{ '::' if ':' in millrace_nodes[0].host else '0.0.0.0' }}"
  cluster:
    id: "{{ millrace_site }}"
    nodes: "{{ millrace_config_nodes | from_yaml }}"
# Only the founders of a site without a map lack cluster.join, and list exactly each other. For all other nodes the list
# has only addresses to try, and gains and loses hosts without a restart.
millrace_config_joins: "{{ millrace_plan.has_map or millrace_is_joining }}"
millrace_config_nodes: |
  {% for node in millrace_nodes if node.name == inventory_hostname
     or (node.id in millrace_plan.founders if millrace_plan.founders and not millrace_is_joining else not node.absent) %}
  - {id: {{ node.id }}, host: "{{ node.host }}"}
  {% endfor %}
# As in the package: member.yaml replaces the section cluster, and opens the ports to the network.
millrace_config_managed:
  listen: {host: 127.0.0.1}
  cluster:
    nodes: [{id: "{{ millrace_node_id | int }}", host: 127.0.0.1}]
millrace_config_secure:
  tls:
    cert: /etc/millrace/tls/node.crt
    key: /etc/millrace/tls/node.key
    ca: /etc/millrace/tls/ca.crt
    deny: /etc/millrace/tls/deny
    mode: "{{ millrace_tls_mode }}"
  access:
    required: "{{ millrace_tls_mode == 'demand' }}"

# A budget slows writers that wait, so there is none unless the inventory asks for it. On flash, millrace init
# sets one unless the configuration declines it.
millrace_config_budget: >-
  {%- set automatic = '5GB' if millrace_machine.flash else '' -%}
  {%- set per_day = automatic if millrace_log_writes_per_day == 'auto' else millrace_log_writes_per_day -%}
  {%- set burst = {} if millrace_log_writes_burst == '' else {'writes_burst': millrace_log_writes_burst} -%}
  {%- set declines = {'log': {'writes_per_day': 0}} if millrace_is_managed else {} -%}
  {{ {} if per_day == '' else declines if per_day in [0, '0'] else {'log': dict(burst, writes_per_day=per_day)} }}

millrace_config_quotas: >-
  {%- set section = dict({'names_percent': millrace_quota_names_percent | int,
                          'series_percent': millrace_quota_series_percent | int}.items() | selectattr('1')) -%}
  {{ {'quotas': section} if section else {} }}

millrace_config_otlp: "{{ {'otlp': {'promote': millrace_otlp_promote}} if millrace_otlp_promote else {} }}"

millrace_config_rejected: >-
  {{ {} | combine({} if millrace_rejected_bytes == '' else {'mqtt': {'rejected_bytes': millrace_rejected_bytes}},
                  {} if millrace_rejected_retention == ''
                  else {'databases': {'rejected_retention': millrace_rejected_retention}}) }}

# The keys of a broker whose values go into files, and the settings that name those files.
millrace_config_credentials: {password: password_file, tls_ca: tls_ca, tls_cert: tls_cert, tls_key: tls_key}
millrace_config_mqtt: >-
  {%- set brokers = [] -%}
  {%- for broker in millrace_mqtt_brokers -%}
  {%- set entry = dict(broker.items() | rejectattr('0', 'in', millrace_config_credentials)) -%}
  {%- for key, setting in millrace_config_credentials.items() if key in broker -%}
  {%- set _ = entry.update({setting: '/etc/millrace/mqtt/' ~ broker.name ~ '.' ~ key}) -%}
  {%- endfor -%}
  {%- set _ = brokers.append(entry) -%}
  {%- endfor -%}
  {%- set section = dict({'port': millrace_mqtt_port | int, 'database': millrace_mqtt_database, 'rules': millrace_mqtt_rules,
                          'brokers': brokers}.items() | selectattr('1')) -%}
  {{ {'mqtt': section} if section else {} }}

# Likewise for the Alertmanagers.
millrace_config_secrets: "{{ dict(millrace_config_credentials, token='token_file') }}"
millrace_config_rules: >-
  {%- set rules = dict(millrace_rules, files=['/etc/millrace/rules/*']) if millrace_rule_files else {} -%}
  {%- if millrace_webhook_files -%}
  {%- set _ = rules.update(millrace_rules, webhook_files=['/etc/millrace/webhooks/*']) -%}
  {%- endif -%}
  {%- if 'external_labels' in rules -%}
  {%- set _ = rules.update(external_labels=rules.external_labels | dictsort | map('join', '=') | list) -%}
  {%- endif -%}
  {%- set alertmanager = dict(millrace_alertmanager.items() | rejectattr('0', 'in', millrace_config_secrets)) -%}
  {%- for key, setting in millrace_config_secrets.items() if key in millrace_alertmanager -%}
  {%- set _ = alertmanager.update({setting: '/etc/millrace/alertmanager/' ~ key}) -%}
  {%- endfor -%}
  {{ dict({'rules': rules, 'alertmanager': alertmanager}.items() | selectattr('1')) }}

# Runs before the new file, $0, takes its place: so an interrupted run cannot forget a restart.
millrace_config_judge: |
  {{ millrace_new_config }}
  cp "$0" "$new"
  millraced --config "$new" --check || exit
  [ -e /var/lib/millrace/log ] || exit 0
  millraced --explain-change /etc/millrace/millraced.yaml "$new"
  case $? in
  0) ;;
  4) exit 1 ;;
  *) {{ millrace_note_restart }} ;;
  esac
