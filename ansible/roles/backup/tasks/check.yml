---
- name: The archive is not that of another site
  ansible.builtin.assert:
    that: not millrace_machine.has_data or origin == millrace_site_group or origin is not match('site_')
    fail_msg: >-
      The archive is in the folder of {{ origin }}, but would replace the data of {{ millrace_site_group }}. Check
      --limit. If this is intended, move the archive out of that folder.
    quiet: true
  vars:
    origin: "{{ millrace_restore_from | regex_replace('/+$', '') | dirname | basename }}"

- name: Read the archive
  millrace_archive_info:
    path: "{{ millrace_restore_from }}"
    node_ids: "{{ millrace_nodes | rejectattr('absent') | rejectattr('arbiter') | map(attribute='id') | list }}"
  register: millrace_backup_archive
  run_once: true  # noqa: run-once[task]
  delegate_to: localhost
  become: false

- name: Plan the new site
  ansible.builtin.import_role: {name: common, tasks_from: plan, rolespec_validate: false}
  vars:
    millrace_preflight_restores: true

- name: The inventory lists the nodes of a backup without a site map
  ansible.builtin.assert:
    that: millrace_backup_archive.node_ids in [[], ids] and not millrace_plan.joining
    fail_msg: >-
      The backup is from a site with the node ids {{ millrace_backup_archive.node_ids | join(', ') }}, but the inventory
      lists {{ ids | join(', ') }}. A backup without a site map needs the same ids, and no arbiter. Restore it to those,
      and then change the hosts.
    quiet: true
  vars:
    ids: "{{ millrace_nodes | rejectattr('absent') | map(attribute='id') | list }}"
  when: not millrace_backup_archive.has_map
