---
- name: What is missing
  ansible.builtin.command:
    cmd: /bin/sh -s {{ millrace_install_package }} {{ millrace_install_version }} check {{ millrace_install_extras }}
    stdin: "{{ lookup('ansible.builtin.file', 'install.sh') }}"
  register: millrace_install_missing
  changed_when: millrace_install_missing.stdout | length > 0
  check_mode: false

- name: Bring it to the machine, and install it
  ansible.builtin.include_tasks: "{{ millrace_install_step }}"
  loop: [fetch.yml, package.yml]
  loop_control:
    loop_var: millrace_install_step
  when: millrace_install_missing.stdout | length > 0
