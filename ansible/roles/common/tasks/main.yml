---
- name: Check the names of variables
  ansible.builtin.import_tasks: variables.yml

- name: Leave out an absent host that cannot be reached
  ansible.builtin.include_tasks: absent.yml
  when: millrace_state == 'absent'

- name: Look at the site
  ansible.builtin.import_tasks: look.yml

- name: Leave out a host that was removed
  ansible.builtin.meta: end_host
  when: millrace_state == 'absent' and inventory_hostname not in millrace_plan.hosts and not millrace_common_removes | default(false)
