---
millrace_access_wanted: >-
  {{ millrace_clients + ([{'name': 'prometheus', 'roles': ['reader']}] if groups.prometheus | default([]) else [])
     + millrace_access_devices | rejectattr('name', 'in', millrace_clients | map(attribute='name') | list) | list }}
# The clients that the subscriptions and the gateways write as.
millrace_access_devices: >-
  {{ ([{'name': 'mqtt', 'roles': ['writer'], 'token': false}] if millrace_mqtt_brokers | default([]) else [])
     + ([{'name': 'gateway', 'roles': ['writer']}]
        if millrace_mates | map('extract', hostvars) | map(attribute='millrace_gateway', default=false) | select | list
        else []) }}
millrace_access_no_limits: {rows_per_second: 0, bytes_per_second: 0, series_per_minute: 0, connections: 0}
# The client `item` as the site has it.
millrace_access_now: >-
  {{ (millrace_access_list.stdout | from_json).clients | selectattr('name', 'eq', item.name) | first
     | default({'roles': [], 'databases': [], 'tokens': 0, 'limits': {}}) }}
millrace_access_file: "{{ millrace_site_dir }}/{{ item.name }}.token"
