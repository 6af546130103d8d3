---
# This reads the variables of every host in the inventory, so it is done once for all sites.
- name: Find the sites that send to each center
  ansible.builtin.set_fact:
    millrace_access_centers: >-
      {%- set centers = {} -%}
      {%- for group, hosts in groups.items() if group.startswith('site_') -%}
      {%- set label = group[5:] | replace('_', '-') -%}
      {%- set targets_at = {} -%}
      {%- for uplink in hosts | map('extract', hostvars) | map(attribute='millrace_uplinks', default=[]) | flatten
          if uplink.center is defined and uplink.database is defined and uplink.state | default('') != 'absent' -%}
      {%- set _ = targets_at.setdefault(uplink.center, []).append(uplink.into | default(uplink.database) | string) -%}
      {%- endfor -%}
      {%- for center, targets in targets_at.items() -%}
      {%- set databases = targets | map('regex_replace', '/.*', '') | unique | list -%}
      {%- set _ = centers.setdefault(center, []).append({'name': 'uplink-' ~ label, 'roles': ['writer'], 'tag': 'site=' ~ label,
                                                         'databases': databases, 'targets': databases + targets}) -%}
      {%- endfor -%}
      {%- endfor -%}
      {{ centers }}
  run_once: true  # noqa: run-once[task]
  when: millrace_access_centers is not defined
