---
- name: Check before anything changes
  ansible.builtin.import_tasks: checks.yml

- name: A backup is named
  ansible.builtin.assert:
    that: source == 'scheduled' or source is match('hosts:/') or source is abs and source is exists
    fail_msg: >-
      Name a backup with -e millrace_restore_from=scheduled, with hosts:PATH for one that the hosts can read, or with
      PATH for one on the controller.
    quiet: true
  vars:
    source: "{{ millrace_restore_from | default('') }}"

- name: The archive is not that of another site
  ansible.builtin.assert:
    that: not millrace_machine.has_data or origin == millrace_site_group or origin is not match('site_')
    fail_msg: >-
      The archive is in the folder of {{ origin }}, but would replace the data of {{ millrace_site_group }}. Check
      --limit. If this is intended, move the archive out of that folder.
    quiet: true
  vars:
    origin: "{{ millrace_restore_from | regex_replace('/+$', '') | dirname | basename }}"

- name: Keep the key that a host still has
  millrace_member:
    step: export
    folder: "{{ millrace_site_dir }}"
  throttle: 1
  when: millrace_machine.site_key != '' and not millrace_machine.founding and (millrace_site_dir ~ '/site.key') is not file

- name: The controller has the key, and the hosts have no other
  ansible.builtin.assert:
    that: >-
      (millrace_machine.site_key in ['', lookup('ansible.builtin.file', key) | hash('sha256')] if key is file
      else millrace_restore_without_key | default(false) | bool or ansible_check_mode)
    fail_msg: >-
      {{ key }} is {{ 'not the key that ' ~ inventory_hostname ~ ' has. Check its address' if key is file else
      'missing. Put it there, or add -e millrace_restore_without_key=true to lose the CA and the stored secrets' }}.
    quiet: true
  vars:
    key: "{{ millrace_site_dir }}/site.key"

- name: Disk
  ansible.builtin.import_role: {name: disk}

# A disk that was just mounted may hold a node.
- name: Look again
  ansible.builtin.import_role: {name: common, tasks_from: look, rolespec_validate: false}

- name: No node is replaced unasked
  ansible.builtin.assert:
    that: not millrace_machine.has_data or millrace_restore_erase | default(false) | bool
    fail_msg: "{{ inventory_hostname }} has data. To set it aside, add -e millrace_restore_erase=true."
    quiet: true

- name: Packages
  ansible.builtin.import_role: {name: install}

- name: Restore
  when: not ansible_check_mode
  block:
    - name: Find the backup
      ansible.builtin.import_role: {name: backup, tasks_from: source, rolespec_validate: false}

    - name: Prepare the new data
      ansible.builtin.import_role: {name: backup, tasks_from: prepare, rolespec_validate: false}

    - name: The new data is ready
      ansible.builtin.import_role: {name: common, tasks_from: together, rolespec_validate: false}

    - name: Let the hosts reach each other
      ansible.builtin.include_role: {name: firewall}
      when: millrace_backup_restorers | length > 1

    - name: Stop the old site
      ansible.builtin.import_role: {name: backup, tasks_from: stop, rolespec_validate: false}

    - name: Found the new one
      ansible.builtin.import_role: {name: backup, tasks_from: found, rolespec_validate: false}
      vars:
        is_prepared: "{{ inventory_hostname in millrace_backup_restorers }}"
        is_old: true
