---
- name: Script
  millrace_copy:
    content: "{{ lookup('ansible.builtin.file', 'millrace-backup.sh', rstrip=false) }}"
    dest: /usr/local/sbin/millrace-backup
    owner: root
    group: root
    mode: "0755"

- name: Units
  millrace_copy:
    content: "{{ lookup('ansible.builtin.template', item ~ '.j2') }}"
    dest: /etc/systemd/system/{{ item }}
    owner: root
    group: root
    mode: "0644"
  loop: [millrace-backup.service, millrace-backup.timer]
  register: millrace_backup_units

- name: Start the timer  # noqa: no-handler
  ansible.builtin.systemd:
    name: millrace-backup.timer
    enabled: true
    state: "{{ 'restarted' if millrace_backup_units.changed else 'started' }}"
    daemon_reload: "{{ millrace_backup_units.changed }}"
  when:
    - millrace_backup_units is changed or 'millrace-backup.timer' not in millrace_units.running
    - not (ansible_check_mode and millrace_backup_units is changed)
