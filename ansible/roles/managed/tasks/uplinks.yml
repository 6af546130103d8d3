---
- name: Stored uplinks
  millrace_uplink:
    folder: "{{ millrace_site_dir }}"
    applied: "{{ lookup('ansible.builtin.file', record) | from_json if record is file else {} }}"
    name: "{{ item.name }}"
    state: "{{ item.state }}"
    settings: "{{ item.settings }}"
    center: "{{ item.center }}"
    token: "{{ lookup('ansible.builtin.file', item.token_file) if item.token_file is file else '' }}"
  vars:
    record: "{{ millrace_site_dir }}/uplink-{{ item.name }}.json"
  loop: "{{ millrace_managed_uplinks }}"
  loop_control:
    label: "{{ item.name }}"
  when: millrace_is_first and (millrace_running | length > 0 or not ansible_check_mode)
