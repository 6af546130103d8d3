---
# Brings a verified backup of each site to the controller, while the sites take writes. It is one archive from the node
# that leads least, or a folder of parts if no node has every shard.
- name: Backup
  hosts: millrace
  become: true
  gather_facts: false
  roles: [common]
  vars:
    sources: "{{ millrace_plan.backup_parts | map(attribute='host') | list }}"
  tasks:
    - name: Each shard has a node to copy it from
      ansible.builtin.assert:
        that: sources | length > 0 and sources is subset(ansible_play_hosts)
        fail_msg: >-
          Site {{ millrace_site }} has a shard that no node can give. That takes a node with a replica that responds and
          has caught up.
        quiet: true

    - name: Keep the key that a restore needs
      ansible.builtin.import_role: {name: managed, tasks_from: export, rolespec_validate: false}

    - name: Name the backup
      ansible.builtin.set_fact:
        millrace_backup_name: "{{ now(utc=true, fmt='%Y-%m-%dT%H%M%SZ') }}"
      run_once: true  # noqa: run-once[task]

    - name: Copy all parts but the last
      ansible.builtin.include_role: {name: backup, tasks_from: fetch}
      when: inventory_hostname in sources[:-1]

    - name: No part is missing
      ansible.builtin.assert:
        that: sources is subset(ansible_play_hosts)
        fail_msg: The backup of site {{ millrace_site }} is incomplete. Remove its folder {{ millrace_backup_name }}, and retry.
        quiet: true

    # A restore takes the databases and field types from it, so it must be newer than all rows.
    - name: Copy the last part
      ansible.builtin.include_role: {name: backup, tasks_from: fetch}
      when: inventory_hostname == sources[-1]
