---
# Parameters: founds, whether this host has prepared data; is_old, whether its node is one of the old site, all of which
# are stopped. Each task can be repeated.
- name: All old nodes have stopped
  ansible.builtin.import_tasks: ../../common/tasks/together.yml

- name: Found the site from the prepared data
  when: founds
  block:
    - name: Set the old files aside
      millrace_restore:
        step: set_aside
        managed: true
        founds: true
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

    - name: Keep the name that people see
      millrace_config:
        settings: {site: {name: "{{ millrace_site }}"}}

    - name: Remove what was prepared
      millrace_restore:
        step: finish
        managed: true
        backup_dir: "{{ millrace_backup_dir }}"

- name: The new site runs
  ansible.builtin.import_tasks: ../../common/tasks/together.yml

- name: Set the files of the other old nodes aside
  millrace_restore:
    step: set_aside
    managed: true
    backup_dir: "{{ millrace_backup_dir }}"
  when: is_old and not founds
