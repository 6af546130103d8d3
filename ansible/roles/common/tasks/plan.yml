---
- name: Compare the members with the inventory
  millrace_membership:
    site: "{{ millrace_site }}"
    hosts: "{{ millrace_nodes }}"
    managed: "{{ millrace_managed }}"
    key_file: "{{ millrace_site_dir }}/site.key"
    restores: >-
      {{ 'conversion' if millrace_common_converts | default(false) else
         backup if millrace_preflight_restores | default(false) else '' }}
  vars:
    backup: "{{ 'map' if millrace_backup_archive.has_map | default(false) else 'charter' }}"
  register: millrace_plan
