---
- name: Centers
  ansible.builtin.import_tasks: centers.yml

- name: Clients
  ansible.builtin.include_tasks: clients.yml
  when:
    - millrace_is_first and millrace_has_tls and not millrace_is_managed
    - millrace_running | length > 0 or not ansible_check_mode

- name: Clients of a managed site, and the tokens of any
  ansible.builtin.import_tasks: provide.yml
