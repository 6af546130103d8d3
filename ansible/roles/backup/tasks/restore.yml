---
- name: Move the prepared data into place
  millrace_restore:
    step: "{{ 'cancel' if millrace_is_joining else 'install' }}"
    backup_dir: "{{ millrace_backup_dir }}"
