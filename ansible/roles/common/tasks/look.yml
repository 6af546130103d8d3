---
- name: Look at the machine
  ansible.builtin.import_tasks: machine.yml

- name: Plan
  ansible.builtin.import_tasks: plan.yml
