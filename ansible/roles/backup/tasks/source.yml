---
# Turns millrace_restore_from into millrace_backup_source, an archive or a folder of parts on the controller.
# Other sites may share the folder. A site that was restored has the time after its name.
- name: Newest scheduled backup of the host
  ansible.builtin.shell: |
    set -o pipefail
    cd {{ millrace_backup_scheduled_dir | default('/var/backups/millrace') | quote }} || exit 0
    site={{ millrace_site | quote }} cluster={{ millrace_machine.member.cluster | default(millrace_site) | quote }}
    for backup in "$PWD"/{"$cluster","$site","$site"-??????????????}-????????-node*/[0-9]*; do
      [ ! -d "$backup/log" ] || echo "$(basename "$backup" | cut -d - -f 2-4) $backup"
    done | sort | tail -n 1
  args: {executable: /bin/bash}
  register: millrace_backup_newest
  changed_when: false
  check_mode: false
  when: millrace_restore_from == 'scheduled'

- name: Bring the newest one to the controller
  when: millrace_restore_from == 'scheduled'
  vars:
    newest: >-
      {{ ansible_play_hosts | map('extract', hostvars, ['millrace_backup_newest', 'stdout']) | zip(ansible_play_hosts) | max | list }}
    archive: "{{ millrace_backup_to }}/{{ millrace_site_group }}/{{ newest[0].split(' ')[0] }}.tar.gz"
  block:
    - name: There is one
      ansible.builtin.assert:
        that: newest[0] != ''
        fail_msg: No host of site {{ millrace_site }} has a scheduled backup. Name a copy in millrace_restore_from.
        quiet: true

    - name: Pack and fetch it
      ansible.builtin.include_tasks: fetch.yml
      vars:
        scheduled: "{{ newest[0].split(' ', 1)[1] }}"
        millrace_backup_name: "{{ newest[0].split(' ')[0] }}"
      when: inventory_hostname == newest[1]

    - name: It has arrived
      ansible.builtin.import_tasks: ../../common/tasks/together.yml

    - name: Name its archive
      ansible.builtin.set_fact:
        millrace_backup_source: "{{ archive }}"

- name: Name the archive
  ansible.builtin.set_fact:
    millrace_backup_source: "{{ packed if (millrace_restore_from ~ '/log') is directory else millrace_restore_from }}"
  vars:
    packed: "{{ millrace_backup_to }}/{{ millrace_site_group }}/{{ millrace_restore_from | realpath | basename }}.tar.gz"
  when: millrace_restore_from != 'scheduled'

- name: Pack a backup that is a directory on the controller
  ansible.builtin.shell: >-
    umask 077 && mkdir -p {{ millrace_backup_source | dirname | quote }} &&
    tar -c --use-compress-program 'gzip -1' -f {{ millrace_backup_source | quote }} -C {{ millrace_restore_from | quote }} .
  changed_when: true
  delegate_to: localhost
  become: false
  when: millrace_is_first and millrace_restore_from not in ['scheduled', millrace_backup_source]
