---
- name: Script
  ansible.builtin.copy:
    src: millrace-backup.sh
    dest: /usr/local/sbin/millrace-backup
    owner: root
    group: root
    mode: "0755"

- name: Units
  ansible.builtin.template:
    src: "{{ item }}.j2"
    dest: /etc/systemd/system/{{ item }}
    owner: root
    group: root
    mode: "0644"
  loop: [millrace-backup.service, millrace-backup.timer]
  register: millrace_backup_units

- name: Start the timer
  ansible.builtin.systemd:
    name: millrace-backup.timer
    enabled: true
    state: "{{ 'restarted' if millrace_backup_units.changed else 'started' }}"
    daemon_reload: "{{ millrace_backup_units.changed }}"
  when: not (ansible_check_mode and millrace_backup_units is changed)
