---
- name: Once in a run
  ansible.builtin.include_tasks:
    file: first.yml
    apply: {tags: always}
  when: millrace_common_keepalive is not defined

- name: Leave out an absent host that cannot be reached
  ansible.builtin.include_tasks: absent.yml
  when: millrace_state == 'absent'

- name: Look at the machine
  ansible.builtin.import_tasks: machine.yml

- name: Plan
  ansible.builtin.import_tasks: plan.yml

- name: Leave out a host that was removed
  ansible.builtin.meta: end_host
  when: millrace_state == 'absent' and inventory_hostname not in millrace_plan.hosts and not millrace_common_removes | default(false)

- name: The site runs a release that the collection supports
  ansible.builtin.assert:
    that: not millrace_plan.outdated
    fail_msg: "{{ millrace_plan.outdated }}"
    quiet: true
  when: not millrace_common_reports | default(false)
