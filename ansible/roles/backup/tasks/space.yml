---
# A conversion checks this before it stops the site.
- name: Size of the node's shards
  ansible.builtin.shell: |
    set -o pipefail
    shopt -s nullglob
    du --total --summarize --block-size=1 /dev/null /var/lib/millrace/shard-* | tail -n 1
  args: {executable: /bin/bash}
  register: millrace_backup_size
  changed_when: false
  check_mode: false

- name: Check the free space
  millrace_restore:
    step: begin
    managed: true
    backup_dir: "{{ millrace_backup_dir }}"
    archive_bytes: "{{ sizes | max }}"
    data_bytes: "{{ sizes | sum }}"
    reserve_mib: "{{ millrace_backup_reserve_mib }}"
  vars:
    sizes: >-
      {{ millrace_mates | map('extract', hostvars, ['millrace_backup_size', 'stdout']) | map('split') | map('first')
         | map('int') | list }}
  when: millrace_is_first and not ansible_check_mode
