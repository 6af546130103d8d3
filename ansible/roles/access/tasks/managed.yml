---
- name: Centers
  ansible.builtin.import_tasks: centers.yml

- name: Clients
  ansible.builtin.import_tasks: provide.yml
