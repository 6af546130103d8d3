---
# The part of restore.yml for a site that is not managed: each host gets its share of the backup.
- name: Checks and packages
  hosts: "{{ 'millrace' if 'restore_in_place' in groups else '!all' }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    millrace_preflight_may_be_empty: true
    millrace_preflight_restores: true
  pre_tasks:
    - name: Check before anything changes
      ansible.builtin.import_tasks: tasks/checks.yml

    - name: An archive is named
      ansible.builtin.assert:
        that: millrace_restore_from | default('') is abs and millrace_restore_from is exists
        fail_msg: Name the whole path of an archive or a folder of parts with -e millrace_restore_from=FILE.
        quiet: true

    - name: The site has a new name
      ansible.builtin.assert:
        that: millrace_running.cluster | default('') != millrace_site
        fail_msg: "Give the site another name in the inventory first, such as 'millrace_site: {{ millrace_site }}-b'."
        quiet: true

    - name: The controller can sign the new certificates
      ansible.builtin.import_role: {name: pki, tasks_from: check}
  roles: [disk, install]

- name: Trial on every host
  hosts: "{{ 'millrace' if 'restore_in_place' in groups else '!all' }}"
  become: true
  gather_facts: false
  vars:
    millrace_preflight_restores: true
  roles: [common]
  tasks:
    # Checked in this play, because a disk that the play above has mounted may hold a node.
    - name: Nothing is erased unasked
      ansible.builtin.assert:
        that: not millrace_machine.has_data or millrace_restore_erase | default(false) | bool
        fail_msg: "{{ inventory_hostname }} has data. To erase it, add -e millrace_restore_erase=true."
        quiet: true

    - name: All hosts take part
      ansible.builtin.import_role: {name: common, tasks_from: together}

    - name: Prepare the new data
      ansible.builtin.import_role: {name: backup, tasks_from: unpack}

- name: Machines
  hosts: "{{ 'millrace' if 'restore_in_place' in groups else '!all' }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  force_handlers: true
  vars:
    millrace_preflight_restores: true
  roles: [clock, tuning, firewall, backup]
  tasks:
    - name: All hosts are still ready
      ansible.builtin.import_role: {name: common, tasks_from: together}

    - name: Remove the old node
      ansible.builtin.import_role: {name: backup, tasks_from: erase}

- name: Nodes
  hosts: "{{ 'millrace' if 'restore_in_place' in groups and not ansible_check_mode else '!all' }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    millrace_preflight_restores: true
    millrace_cluster_excuses_copies: "{{ millrace_plan.has_map }}"  # The next play waits for them.
  roles: [pki, config]
  tasks:
    - name: Data
      ansible.builtin.import_role: {name: backup, tasks_from: restore}
    - name: Start
      ansible.builtin.import_role: {name: service}
      when: not millrace_is_joining
    - name: Wait
      ansible.builtin.import_role: {name: cluster}
      when: not millrace_is_joining
    - name: Confirm
      ansible.builtin.import_role: {name: backup, tasks_from: confirm, rolespec_validate: false}
    - name: Databases
      ansible.builtin.import_role: {name: databases}
    - name: Clients
      ansible.builtin.import_role: {name: access}

# Each shard of a backup with a site map starts on one node, and the site makes the other copies.
- name: Replicas, zones and the arbiter
  hosts: "{{ 'millrace' if 'restore_in_place' in groups and not ansible_check_mode else '!all' }}"
  become: true
  gather_facts: false
  force_handlers: true
  roles: [members, gateway]
  post_tasks:
    - name: Report the tokens that the site refuses
      ansible.builtin.import_tasks: tasks/tokens.yml
