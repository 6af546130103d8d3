---
# All hosts that the inventory lists for this site, by id. A zone that is not set is none.
millrace_nodes: >-
  {%- set nodes = [] -%}
  {%- for name in groups[millrace_site_group] | default([]) -%}
  {%- set of = hostvars[name] -%}
  {%- set _ = nodes.append({'id': of.millrace_node_id | default(0) | int, 'name': name,
                            'host': of.millrace_address | default(of.ansible_host | default(name)),
                            'zone': of.millrace_zone | string if of.millrace_zone | default(none) is not none else none,
                            'arbiter': of.millrace_arbiter | default(false) | bool,
                            'absent': of.millrace_state | default('') == 'absent'}) -%}
  {%- endfor -%}
  {{ nodes | sort(attribute='id') }}
# millrace_plan is the result of the module millrace_membership.
millrace_mates: "{{ millrace_plan.hosts }}"
millrace_is_joining: "{{ inventory_hostname in millrace_plan.joining }}"
# What is done once for a site is done on this host.
millrace_is_first: "{{ inventory_hostname == millrace_plan.first }}"
millrace_is_managed: "{{ millrace_plan.is_managed }}"
millrace_own_address: "{{ (millrace_nodes | selectattr('name', 'eq', inventory_hostname) | first).host }}"
# On the controller. The group names it, since a restored site has another name.
millrace_site_dir: "{{ millrace_pki_dir }}/{{ millrace_site_group }}"
# The value of the site's tag at a center. It too follows from the group.
millrace_site_label: "{{ millrace_site_group[5:] | replace('_', '-') }}"
millrace_socket: /run/millrace/admin.sock
millrace_has_tls: "{{ millrace_tls_mode != 'none' }}"

# As they were when the play began: this machine, its node if it runs, the node's files, and the same of the whole site.
millrace_machine: "{{ millrace_common_look.machine }}"
millrace_running: "{{ millrace_common_look.node }}"
millrace_stored: "{{ millrace_common_look.stored }}"
millrace_units: "{{ millrace_common_look.units }}"
millrace_looks: >-
  {{ millrace_mates | select('in', ansible_play_hosts) | map('extract', hostvars, 'millrace_common_look') | list }}
millrace_installed: "{{ millrace_machine.installed }}"
# Hosts with the same number belong to different sites. What a site does on one host at a time, it does in this order.
millrace_turn: "{{ (millrace_nodes | map(attribute='name') | list).index(inventory_hostname) }}"
# In check mode, an empty machine stays without the packages, users and services that later tasks name.
millrace_blank: "{{ ansible_check_mode and millrace_installed == '' }}"

# Notes that a running node needs a restart, and keeps its configuration for the way back. systemd removes the note with
# its folder when the node stops.
millrace_note_restart: >-
  if [ -d /run/millrace ] && [ ! -e /run/millrace/restart ]; then
  cp -p /etc/millrace/millraced.yaml /etc/millrace/millraced.yaml.former && touch /run/millrace/restart; fi

# Makes the file $new for a trial configuration. A managed node also reads the member.yaml beside its configuration.
millrace_new_config: |
  folder=$(mktemp -d)
  trap 'rm -rf "$folder"' EXIT
  new=$folder/millraced.yaml
  {{ 'ln -s /etc/millrace/member.yaml "$folder"' if millrace_is_managed else '' }}
