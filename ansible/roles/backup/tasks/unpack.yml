---
- name: Check the archive
  ansible.builtin.import_tasks: check.yml

- name: Check the settings
  ansible.builtin.import_role: {name: config, tasks_from: check}
  vars:
    millrace_preflight_restores: true

- name: Prepare the new data
  when: not ansible_check_mode
  vars:
    # An arbiter has none: it joins the restored site empty.
    parts: "{{ millrace_backup_archive.parts_by_node[millrace_node_id | string] | default([]) }}"
  block:
    - name: Check the free space
      millrace_restore:
        step: begin
        backup_dir: "{{ millrace_backup_dir }}"
        archive_bytes: "{{ parts | map(attribute='archive_bytes') | max | default(0) }}"
        data_bytes: "{{ parts | map(attribute='data_bytes') | sum }}"
        parts: "{{ parts | length }}"
        reserve_mib: "{{ millrace_backup_reserve_mib }}"
      register: millrace_backup_begun

    - name: Unpack
      ansible.builtin.unarchive:
        src: "{{ item.0.path }}"
        dest: "{{ item.1 }}"
      loop: "{{ parts | zip(millrace_backup_begun.unpack_to) | list }}"
      loop_control:
        label: "{{ item.0.path }}"

    - name: Verify the backup, and start an isolated node with it
      millrace_restore:
        step: prepare
        backup_dir: "{{ millrace_backup_dir }}"
        settings: "{{ millrace_config_all }}"
        node_ids: "{{ millrace_backup_archive.parts_by_node | map('int') | list if millrace_backup_archive.has_map else omit }}"
        split: "{{ millrace_restore_split | default(0) }}"
      when: parts | length > 0

    - name: Note the success
      ansible.builtin.set_fact:
        millrace_backup_fault: ""
  rescue:
    - name: Note the failure
      ansible.builtin.set_fact:
        millrace_backup_fault: "{{ inventory_hostname }}: {{ ansible_failed_result.msg }}"

- name: Give up unless all hosts are ready
  when: not ansible_check_mode and faults | length > 0
  vars:
    faults: >-
      {{ millrace_mates | map('extract', hostvars) | map(attribute='millrace_backup_fault', default='Another host has failed.')
         | select | list }}
  block:
    - name: Remove what was prepared
      millrace_restore:
        step: cancel
        backup_dir: "{{ millrace_backup_dir }}"

    - name: Report why
      ansible.builtin.fail:
        msg: "The backup cannot be restored, so no node was stopped and nothing was erased. {{ faults | first }}"
