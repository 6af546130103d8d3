---
# Brings all sites to millrace_version, one node of each site at a time, while they take writes.
#
#     ansible-playbook -i INVENTORY playbooks/upgrade.yml -e millrace_version=0.15.0 [--limit site_harbour]
#
# With -e millrace_finalize=true the upgrade is ended at once, and there is no way back to a release of a lower level.
# A site that runs a release before 0.14.0 is refused: its nodes cannot run beside later ones.
- name: Upgrade
  ansible.builtin.import_playbook: rolling.yml
  vars:
    rolling_for: upgrade

- name: End the upgrade
  hosts: millrace
  become: true
  gather_facts: false
  tasks:
    - name: On one node of each site
      when: millrace_finalize | default(false) | bool and inventory_hostname == rolling_mates | default(['']) | first
      block:
        - name: Level of the site
          millrace_info:
          register: rolling_level

        - name: Raise it
          ansible.builtin.command: millrace cluster finalize --node /run/millrace/admin.sock
          changed_when: true
          when: rolling_level.node.level < rolling_level.node.speaks
