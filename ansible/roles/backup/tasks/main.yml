---
- name: Backups by a timer
  ansible.builtin.include_tasks: timer.yml
  when: millrace_backup_schedule != '' and not millrace_arbiter | bool

- name: No backups by a timer
  ansible.builtin.command:  # noqa: command-instead-of-module
    cmd: systemctl disable --now millrace-backup.timer
    removes: /etc/systemd/system/timers.target.wants/millrace-backup.timer
  when: (millrace_backup_schedule == '' or millrace_arbiter | bool) and 'millrace-backup.timer' in millrace_units.enabled
