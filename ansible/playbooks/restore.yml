---
# Makes one site from an archive of the playbook backup, on bare machines or on its old ones. Give it a new name first,
# as millrace_site in the inventory: so nodes of the old site can never mix with it.
#
#     ansible-playbook -i INVENTORY playbooks/restore.yml --limit site_harbour -e millrace_restore_from=/PATH/FILE.tar.gz
#
# Machines that have data are refused. With -e millrace_restore_erase=true it is erased, once all have verified the backup.
- name: Machines and backup
  hosts: millrace
  become: true
  gather_facts: false
  any_errors_fatal: true
  force_handlers: true
  vars:
    millrace_preflight_may_be_empty: true
  pre_tasks:
    - name: Look
      ansible.builtin.import_role: {name: preflight}

    - name: One site, one archive
      ansible.builtin.assert:
        that:
          - ansible_play_hosts_all is subset(millrace_mates)
          - millrace_restore_from | default('') is abs and millrace_restore_from is file
        fail_msg: Name one site with --limit, and the whole path of an archive with -e millrace_restore_from=FILE.
        quiet: true

    - name: Nothing is erased unasked
      ansible.builtin.assert:
        that: not millrace_machine.has_data or millrace_restore_erase | default(false) | bool
        fail_msg: "{{ inventory_hostname }} has data. To erase it, add -e millrace_restore_erase=true."
        quiet: true

    - name: The site has a new name
      ansible.builtin.assert:
        that: millrace_running.cluster | default('') != millrace_site
        fail_msg: "Give the site another name in the inventory first, such as 'millrace_site: {{ millrace_site }}-b'."
        quiet: true
  roles: [disk, install, clock, tuning, firewall, backup]
  tasks:
    - name: Backup on every node
      ansible.builtin.import_role: {name: backup, tasks_from: unpack}

    # Disabled, so that a reboot cannot start an empty node.
    - name: Stop and erase the old node
      ansible.builtin.shell: |
        set -eu
        systemctl disable --now millraced
        find /var/lib/millrace/ -mindepth 1 ! -name lost+found -delete
      changed_when: true
      when: millrace_machine.has_data

- name: Nodes
  hosts: "{{ '!all' if ansible_check_mode else 'millrace' }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  roles: [pki, config]
  tasks:
    - name: Data
      ansible.builtin.import_role: {name: backup, tasks_from: restore}
    - name: Start
      ansible.builtin.import_role: {name: service}
    - name: Wait
      ansible.builtin.import_role: {name: cluster}
    - name: Clients
      ansible.builtin.import_role: {name: access}
