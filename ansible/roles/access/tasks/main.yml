---
- name: Clients
  ansible.builtin.include_tasks: clients.yml
  when: millrace_is_first and millrace_has_tls and (millrace_running | length > 0 or not ansible_check_mode)
