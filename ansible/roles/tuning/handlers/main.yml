---
- name: Apply the kernel settings
  ansible.builtin.command: /lib/systemd/systemd-sysctl /etc/sysctl.d/60-millrace.conf
  changed_when: true
  when: not millrace_machine.container

- name: Say that they do not apply
  ansible.builtin.debug:
    msg: "{{ inventory_hostname }} is a container: the kernel settings are written, but those of its host count."
  listen: Apply the kernel settings
  when: millrace_machine.container
