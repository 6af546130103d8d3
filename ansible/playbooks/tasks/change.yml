---
# Parameter: change_to, a release whose package is on the machine. Fails if the node does not get ready with it.
- name: Install it
  ansible.builtin.include_role:
    name: install
    tasks_from: package
  vars:
    millrace_install_version: "{{ change_to }}"
  when: rolling_for in ['upgrade', 'rollback']

# systemd refuses a unit that has failed too often.
- name: Restart the node
  ansible.builtin.shell: systemctl reset-failed millraced; systemctl restart millraced  # noqa: command-instead-of-module
  register: rolling_restart
  changed_when: true

- name: Wait for it
  ansible.builtin.include_role:
    name: cluster
  vars:
    millrace_cluster_version: "{{ change_to }}"

- name: The host answered all the time
  ansible.builtin.assert:
    that: "[rolling_restart, millrace_cluster_wait, millrace_cluster_status] | select('unreachable') | list | length == 0"
    fail_msg: "{{ inventory_hostname }} cannot be reached."
    quiet: true
