---
- name: Data from the backup
  ansible.builtin.shell: |
    set -eu
    install -d -m 0700 -o millrace -g millrace /var/lib/millrace
    millrace restore --id {{ millrace_node_id }} --cluster {{ millrace_site | quote }} {{ folder | quote }} /var/lib/millrace
    rm -r {{ folder | quote }}
  changed_when: true
  vars:
    folder: "{{ millrace_backup_dir }}/incoming"
