---
# An installed collection has no ansible.cfg. A fact also holds for all later plays.
- name: See whether SSH would notice a silent host
  millrace_keepalive:
  register: millrace_common_keepalive

- name: Make it notice
  ansible.builtin.set_fact:
    ansible_ssh_args: "{{ millrace_common_keepalive.ssh_args }}"  # noqa: var-naming[no-role-prefix]
  when: millrace_common_keepalive.ssh_args is defined
