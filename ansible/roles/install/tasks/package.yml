---
# Otherwise the package gives the folder to the node's user, and root must not keep its backups there.
- name: Folder of backups
  ansible.builtin.command:
    cmd: install -d -m 0700 /var/backups/millrace
    creates: /var/backups/millrace
  when: millrace_install_package == 'millrace' and not millrace_is_managed

- name: Install the package
  ansible.builtin.command:
    cmd: /bin/sh -s {{ millrace_install_package }} {{ millrace_install_version }} {{ millrace_install_extras }}
    stdin: "{{ lookup('ansible.builtin.file', 'install.sh') }}"
  register: millrace_install_done
  changed_when: millrace_install_done.stdout | length > 0
