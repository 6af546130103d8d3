---
- name: Note whether the original site serves here
  millrace_restore:
    step: identify
    backup_dir: "{{ millrace_backup_dir }}"
  register: millrace_backup_identified
  when: not ansible_check_mode
