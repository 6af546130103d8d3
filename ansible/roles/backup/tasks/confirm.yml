---
# A run on spare machines may be a rehearsal. One that has stopped the original site (identify.yml) is not.
- name: Confirm the restore, if this run has stopped the original site
  millrace_restore:
    step: confirm
    backup_dir: "{{ millrace_backup_dir }}"
    original: >-
      {{ millrace_mates | map('extract', hostvars) | map(attribute='millrace_backup_identified.original', default='')
         | list }}
  when: millrace_is_first
