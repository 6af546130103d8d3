---
# Each of millrace_backup_restorers prepares its share of a managed site. No node is touched. The backup is
# millrace_backup_on_hosts if that is set, and otherwise millrace_backup_source on the controller.

# The name has the time, since it must differ from that of any backup.
- name: Name the new site
  ansible.builtin.set_fact:
    millrace_backup_cluster: "{{ millrace_site[:48] }}-{{ now(utc=true, fmt='%Y%m%d%H%M%S') }}"
  run_once: true  # noqa: run-once[task]

- name: Prepare the new data
  vars:
    source: "{{ millrace_backup_on_hosts | default('') }}"
    ids: "{{ millrace_nodes | selectattr('name', 'in', millrace_backup_restorers) | map(attribute='id') | list }}"
    settings: {node: {id: "{{ millrace_node_id }}"}, cluster: {id: "{{ millrace_backup_cluster }}"}}
    parts: "{{ millrace_backup_read.parts_by_node[millrace_node_id | string] | default([]) }}"
  block:
    - name: Read the archive
      millrace_archive_info:
        path: "{{ millrace_backup_source }}"
        node_ids: "{{ ids }}"
      register: millrace_backup_read
      run_once: true  # noqa: run-once[task]
      delegate_to: localhost
      become: false
      when: source == ''

    - name: The backup has a site map
      ansible.builtin.assert:
        that: millrace_backup_read.has_map
        fail_msg: The backup has no site map. Restore it without millrace_managed, and then convert the site.
        quiet: true
      when: source == ''

    - name: Check the free space
      millrace_restore:
        step: begin
        managed: true
        backup_dir: "{{ millrace_backup_dir }}"
        source: "{{ source }}"
        settings: "{{ settings }}"
        node_ids: "{{ ids }}"
        archive_bytes: "{{ parts | map(attribute='archive_bytes') | max | default(0) }}"
        data_bytes: "{{ parts | map(attribute='data_bytes') | sum }}"
        parts: "{{ parts | length }}"
        reserve_mib: "{{ millrace_backup_reserve_mib }}"
      register: millrace_backup_begun
      when: inventory_hostname in millrace_backup_restorers

    - name: Unpack
      ansible.builtin.unarchive:
        src: "{{ item.0.path }}"
        dest: "{{ item.1 }}"
      loop: "{{ parts | zip(millrace_backup_begun.unpack_to | default([])) | list }}"
      loop_control:
        label: "{{ item.0.path }}"

    - name: Restore the host's shards, and verify them and the key
      millrace_restore:
        step: prepare
        managed: true
        backup_dir: "{{ millrace_backup_dir }}"
        source: "{{ source }}"
        settings: "{{ settings }}"
        node_ids: "{{ ids }}"
        site_key: "{{ millrace_backup_site_key if millrace_is_first else '' }}"
        split: "{{ millrace_restore_split | default(0) }}"
      when: inventory_hostname in millrace_backup_restorers
