---
# Makes one site from a backup, on bare machines or on its old ones.
#
#     ansible-playbook -i INVENTORY playbooks/restore.yml --limit site_harbour -e millrace_restore_from=/PATH/FILE.tar.gz
#
# A backup in parts is named by its folder. If it has a site map, the site may have other hosts than it had. Machines
# that have data are refused without -e millrace_restore_erase=true.
#
# With -e millrace_restore_split=N, the site gets N shards, a multiple of those that it had.
#
# A managed site also takes millrace_restore_from=scheduled or hosts:PATH, which the hosts read themselves. Each restores
# only its own shards, and sets its old data aside.
#
# Any other site needs a new name first, as millrace_site in the inventory, so that nodes of the old site can never mix
# with it. Its old data is erased, but only after every host has started an isolated node with its restored copy.
- name: Kind of the site
  hosts: millrace
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    millrace_preflight_restores: true
  roles: [common]
  tasks:
    - name: One site is named
      ansible.builtin.assert:
        that: ansible_play_hosts_all is subset(groups[millrace_site_group])
        fail_msg: Name one site with --limit.
        quiet: true

    - name: Note its kind
      ansible.builtin.group_by:
        key: restore_{{ 'managed' if millrace_is_managed else 'in_place' }}
      changed_when: false

- name: A site that is not managed
  ansible.builtin.import_playbook: restore_in_place.yml

- name: A managed site
  hosts: "{{ groups.restore_managed | default('!all') }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  force_handlers: true
  vars:
    millrace_preflight_may_be_empty: true
    millrace_preflight_restores: true
  tasks:
    - name: Restore its shards, and found it
      ansible.builtin.import_tasks: tasks/restore.yml

- name: The other hosts join it
  ansible.builtin.import_playbook: site.yml
  vars:
    site_hosts: "{{ '!all' if ansible_check_mode else groups.restore_managed | default('!all') }}"
