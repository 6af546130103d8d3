---
# Turns millrace_restore_from into millrace_backup_on_hosts, a path that hosts read themselves, or else into
# millrace_backup_source, an archive or a folder of parts on the controller. Then it chooses millrace_backup_restorers.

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

- name: Choose among them
  when: millrace_restore_from == 'scheduled'
  vars:
    newest: >-
      {{ ansible_play_hosts | map('extract', hostvars, ['millrace_backup_newest', 'stdout']) | zip(ansible_play_hosts) | max | list }}
    own: "{{ hostvars[millrace_plan.first].millrace_backup_newest.stdout }}"
    # The nodes take the backups that are due within minutes of each other. An extra one was asked for.
    is_current: >-
      {{ own != '' and (own == newest[0] or newest[0] is not search('-extra$')
         and (newest[0][:18] | to_datetime('%Y-%m-%dT%H%M%SZ') - own[:18] | to_datetime('%Y-%m-%dT%H%M%SZ')).total_seconds() <= 300) }}
    archive: "{{ millrace_backup_to }}/{{ millrace_site_group }}/{{ newest[0].split(' ')[0] }}.tar.gz"
  block:
    - name: There is one
      ansible.builtin.assert:
        that: newest[0] != ''
        fail_msg: No host of site {{ millrace_site }} has a scheduled backup. Name a copy in millrace_restore_from.
        quiet: true

    - name: The first host has the newest
      ansible.builtin.assert:
        that: is_current | bool or millrace_restore_via_controller | default(false) | bool
        fail_msg: >-
          The newest backup is {{ newest[0].split(' ', 1)[1] }} on {{ newest[1] }}, but a restore begins on
          {{ millrace_plan.first }}. Copy it there and pass -e millrace_restore_from=hosts:PATH, or let it travel through
          the controller with -e millrace_restore_via_controller=true.
        quiet: true

    - name: Name it
      ansible.builtin.set_fact:
        millrace_backup_on_hosts: "{{ own.split(' ', 1)[1] if is_current | bool else '' }}"
        millrace_backup_source: "{{ archive }}"

    - name: Pack and fetch it
      ansible.builtin.include_tasks: fetch.yml
      vars:
        scheduled: "{{ newest[0].split(' ', 1)[1] }}"
        millrace_backup_name: "{{ newest[0].split(' ')[0] }}"
      when: millrace_backup_on_hosts == '' and inventory_hostname == newest[1]

    - name: It has arrived
      ansible.builtin.import_tasks: ../../common/tasks/together.yml

- name: Name the backup
  ansible.builtin.set_fact:
    millrace_backup_on_hosts: "{{ millrace_restore_from[6:] if millrace_restore_from is match('hosts:') else '' }}"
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

- name: Whether the host can read the backup
  ansible.builtin.stat:
    path: "{{ millrace_backup_on_hosts }}"
    follow: true
    get_checksum: false
  register: millrace_backup_seen
  when: millrace_backup_on_hosts != ''

# The others get their IDs when they join, each the one after the highest. So these must have the lowest ones.
# One archive has come from one host, and goes to one.
- name: Choose the hosts that restore shards
  ansible.builtin.set_fact:
    millrace_backup_restorers: "{{ data_hosts[: [count | int, 1] | max] }}"
  vars:
    data_hosts: "{{ millrace_nodes | rejectattr('absent') | rejectattr('arbiter') | map(attribute='name') | list }}"
    count: >-
      {{ (data_hosts | map('extract', hostvars, ['millrace_backup_seen', 'stat', 'exists']) | list + [false]).index(false)
         if millrace_backup_on_hosts != '' else data_hosts | length if millrace_backup_source is directory else 1 }}

- name: Report the choice
  ansible.builtin.debug:
    msg: "{{ millrace_backup_on_hosts or millrace_backup_source }} is restored onto {{ millrace_backup_restorers | join(', ') }}."
  when: millrace_is_first
