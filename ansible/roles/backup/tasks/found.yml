---
# Parameters: is_prepared, whether this host has prepared data; is_old, whether its node is one of the old site, all of
# which are stopped. Each task can be repeated.
- name: All old nodes have stopped
  ansible.builtin.import_tasks: ../../common/tasks/together.yml

- name: Give the host its prepared data
  when: is_prepared
  block:
    - name: Set the old files aside
      millrace_restore:
        step: set_aside
        managed: true
        prepared: true
        backup_dir: "{{ millrace_backup_dir }}"

    - name: Configuration
      ansible.builtin.include_role: {name: config}

    - name: Move the prepared data into place
      millrace_restore:
        step: place
        managed: true
        backup_dir: "{{ millrace_backup_dir }}"
      register: millrace_backup_placed

- name: Found the site
  millrace_member:
    step: found
    folder: "{{ millrace_site_dir }}"
    name: "{{ millrace_backup_placed.cluster }}"
    host: "{{ millrace_own_address }}"
    secret: "{{ millrace_backup_site_key }}"
    timeout: 1800
  when: is_prepared and millrace_is_first

# A repeat prints a token for the nodes that the site waits for, and cancels the earlier one.
- name: Invite the hosts with the other shards
  ansible.builtin.command: millrace init --name {{ millrace_backup_placed.cluster | quote }}
  register: millrace_backup_invited
  changed_when: true
  no_log: true
  when: is_prepared and millrace_is_first and millrace_backup_restorers | length > 1

# One after another, so that a failure ends the run. The next host would wait for the shards of the failed one.
- name: Join the site with them
  ansible.builtin.include_tasks: join.yml
  loop: "{{ millrace_backup_restorers[1:] }}"
  when: item == inventory_hostname

- name: Keep the name that people see
  millrace_config:
    settings: {site: {name: "{{ millrace_site }}"}}
  when: is_prepared and millrace_is_first

- name: Confirm the restore
  ansible.builtin.import_tasks: confirm.yml
  when: is_prepared

- name: Remove what was prepared
  millrace_restore:
    step: finish
    managed: true
    backup_dir: "{{ millrace_backup_dir }}"
  when: is_prepared

- name: The new site runs
  ansible.builtin.import_tasks: ../../common/tasks/together.yml

- name: Set the files of the other old nodes aside
  millrace_restore:
    step: set_aside
    managed: true
    backup_dir: "{{ millrace_backup_dir }}"
  when: is_old and not is_prepared
