---
- name: Remove the old node
  when: millrace_machine.has_data and millrace_restore_erase | default(false) | bool and not ansible_check_mode
  block:
    - name: Identify the old site
      ansible.builtin.import_tasks: identify.yml

    # Disabled, so that a reboot cannot start an empty node.
    - name: Stop the old node
      ansible.builtin.systemd:
        name: millraced
        enabled: false
        state: stopped

    - name: Erase its data
      millrace_restore:
        step: "{{ 'discard' if millrace_is_joining else 'erase' }}"
        backup_dir: "{{ millrace_backup_dir }}"
