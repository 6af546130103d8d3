---
# An installed collection has no ansible.cfg. A fact also holds for all later plays.
- name: See whether SSH would notice a silent host
  millrace_keepalive:
  register: millrace_common_keepalive

- name: Make it notice
  ansible.builtin.set_fact:
    ansible_ssh_args: "{{ millrace_common_keepalive.ssh_args }}"  # noqa: var-naming[no-role-prefix]
  when: millrace_common_keepalive.ssh_args is defined

# Otherwise Ansible searches each host for a Python, and release 2.19 warns of the result.
- name: Use the Python of the distribution
  ansible.builtin.set_fact:
    ansible_python_interpreter: /usr/bin/python3  # noqa: var-naming[no-role-prefix]
  when: ansible_python_interpreter is not defined and lookup('ansible.builtin.config', 'INTERPRETER_PYTHON') is match('auto')
