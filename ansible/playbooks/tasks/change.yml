---
# Parameter: change_to, a release whose package is on the machine. Fails if the node does not get ready with it.
# Each further task for a host that has fallen silent would make the other sites wait for another timeout.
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
  when: millrace_install_done | default({}) is reachable

- name: Wait for it  # noqa: no-handler
  ansible.builtin.include_role:
    name: cluster
  vars:
    millrace_cluster_version: "{{ change_to }}"
  when: rolling_restart is changed

- name: The host answered all the time
  ansible.builtin.assert:
    that: rolling_restart is changed and millrace_cluster_wait is reachable
    fail_msg: "{{ inventory_hostname }} cannot be reached."
    quiet: true
