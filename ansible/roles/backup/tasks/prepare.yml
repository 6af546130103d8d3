---
# The host that founds a restored managed site prepares its data from millrace_backup_source. No node is touched.
- name: Read the archive
  millrace_archive_info:
    path: "{{ millrace_backup_source }}"
    node_ids: ["{{ millrace_node_id }}"]
    all_parts: true
  register: millrace_backup_read
  delegate_to: localhost
  become: false

- name: The backup has a site map
  ansible.builtin.assert:
    that: millrace_backup_read.has_map
    fail_msg: The backup has no site map. Restore it without millrace_managed, and then convert the site.
    quiet: true

- name: Prepare the new data
  vars:
    parts: "{{ millrace_backup_read.parts_by_node[millrace_node_id | string] }}"
  block:
    - name: Check the free space
      millrace_restore:
        step: begin
        managed: true
        backup_dir: "{{ millrace_backup_dir }}"
        archive_bytes: "{{ parts | map(attribute='archive_bytes') | max }}"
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

    - name: Verify the backup and the key
      millrace_restore:
        step: prepare
        managed: true
        backup_dir: "{{ millrace_backup_dir }}"
        settings: {node: {id: "{{ millrace_node_id }}"}, cluster: {id: "{{ millrace_site }}"}}
        site_key: "{{ millrace_backup_site_key }}"
        split: "{{ millrace_restore_split | default(0) }}"
