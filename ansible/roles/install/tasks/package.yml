---
- name: Install the package
  ansible.builtin.command:
    cmd: /bin/sh -s {{ millrace_install_package }} {{ millrace_install_version }} install
    stdin: "{{ lookup('ansible.builtin.file', 'install.sh') }}"
  register: millrace_install_done
  changed_when: millrace_install_done.stdout | length > 0
