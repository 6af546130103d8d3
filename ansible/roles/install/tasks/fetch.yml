---
- name: Folder of packages
  ansible.builtin.file:
    path: /var/cache/millrace
    state: directory
    owner: root
    group: root
    mode: "0755"

- name: Package of the release, and those of Debian that it needs
  ansible.builtin.copy:
    src: "{{ item.src }}"
    dest: "{{ item.dest }}"
    owner: root
    group: root
    mode: "0644"
  loop:
    - {src: "{{ millrace_install_source }}", dest: "{{ millrace_install_file }}"}
    - {src: "{{ millrace_install_bundle }}", dest: /var/cache/millrace/debian.tar}
  loop_control:
    label: "{{ item.src | basename }}"
  # One bundle serves all releases.
  when: item.src is file and (item.src != millrace_install_bundle or millrace_install_version == millrace_version)

- name: Without it on the controller
  when: millrace_install_source is not file
  block:
    - name: See whether the machine has it
      ansible.builtin.stat:
        path: "{{ millrace_install_file }}"
        get_checksum: false
      register: millrace_install_there

    - name: The package is somewhere
      ansible.builtin.assert:
        that: millrace_install_there.stat.exists
        fail_msg: >-
          There is no package {{ millrace_install_name }}, neither in {{ millrace_packages }} on the controller nor in
          /var/cache/millrace on {{ inventory_hostname }}.
        quiet: true
