---
millrace_access_wanted: >-
  {{ millrace_clients + ([{'name': 'prometheus', 'roles': ['reader']}] if groups.prometheus | default([]) else [])
     + (millrace_access_devices + millrace_access_sites)
       | rejectattr('name', 'in', millrace_clients | map(attribute='name') | list) | list }}
# The clients that the MQTT subscriptions and the gateways connect as.
millrace_access_devices: >-
  {%- set hosts = millrace_mates | map('extract', hostvars) | list -%}
  {%- set gateways = hosts | map(attribute='millrace_gateway', default=false) | select | list -%}
  {%- set has_uplinks = hosts | map(attribute='millrace_uplinks', default=false) | select | list
                        or gateways | selectattr('uplinks', 'defined') | list -%}
  {%- set scrapes_site = gateways | map(attribute='scrape', default=[]) | flatten
                         | map(attribute='job', default='') | select('eq', 'millrace') | list -%}
  {%- set has_opcua = gateways | selectattr('opcua', 'defined') | list -%}
  {%- set stored = millrace_stored_settings | default({}) -%}
  {%- set brokers = millrace_mqtt_brokers | default([]) or stored['mqtt.brokers'] | default(stored.mqtt.brokers) | default([]) -%}
  {{ ([{'name': 'mqtt', 'roles': ['writer'], 'token': false}] if brokers else [])
     + ([{'name': 'gateway', 'roles': ['reader', 'writer'] if scrapes_site or has_opcua or has_uplinks else ['writer']}]
        if (has_uplinks or gateways) and not millrace_is_managed | default(false) else []) }}
# A client for each site whose uplinks name this site as their center, with the databases and policies that they fill.
millrace_access_sites: "{{ millrace_access_centers[millrace_site_group] | default([]) }}"
millrace_access_no_limits: {rows_per_second: 0, bytes_per_second: 0, series_per_minute: 0, connections: 0}
# The client `item` as the site has it.
millrace_access_now: >-
  {{ millrace_access_known | selectattr('name', 'eq', item.name) | first
     | default({'roles': [], 'databases': [], 'tokens': 0, 'limits': {}}) }}
millrace_access_file: "{{ millrace_site_dir }}/{{ item.name }}.token"
