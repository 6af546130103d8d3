---
# Makes a site a managed one, with its data, clients, tokens and stored settings. It takes no writes meanwhile, and its
# clients then need its new CA. Set millrace_managed for the site first.
#
#     ansible-playbook -i INVENTORY playbooks/convert.yml --limit site_harbour
#
#     stop all nodes --> copy each to the controller --> restore on the first host --> init --> the others join
#
# Nothing is erased: the old files of each node move to former-N in its data directory. After an interruption, run it
# again. Until the first host moves its files, site.yml without millrace_managed starts the old site instead.
- name: Convert
  hosts: millrace
  become: true
  gather_facts: false
  any_errors_fatal: true
  force_handlers: true
  vars:
    millrace_common_converts: true
    millrace_preflight_may_be_empty: true
    millrace_preflight_restores: true
    begins: "{{ not convert_has_begun }}"
  roles: [common]
  tasks:
    - name: One site, which is to be managed
      ansible.builtin.assert:
        that: ansible_play_hosts_all is subset(groups[millrace_site_group]) and millrace_managed | bool
        fail_msg: "Name one site with --limit, and give it 'millrace_managed: true' in the inventory."
        quiet: true

    - name: Check before anything changes
      ansible.builtin.import_tasks: tasks/checks.yml

    - name: Note how far an earlier run has got
      ansible.builtin.set_fact:
        convert_has_begun: "{{ millrace_plan.is_converted }}"
        convert_is_old: "{{ millrace_machine.site_key == '' and not millrace_machine.restoring }}"
        convert_resumes: "{{ millrace_machine.restoring }}"
        convert_name: "converted-{{ now(utc=true, fmt='%Y-%m-%dT%H%M%SZ') }}"

    # A node that has been away, or is being copied, has no complete replicas.
    - name: A site that runs is whole
      millrace_info:
        whole_within: "{{ millrace_cluster_timeout | default(120) }}"
      when: begins and millrace_looks | rejectattr('node') | list | length == 0

    - name: The first host has space for the copies of all nodes
      ansible.builtin.import_role: {name: backup, tasks_from: space, rolespec_validate: false}
      when: begins

    - name: Convert the site
      when: not ansible_check_mode
      block:
        - name: Stop the old site
          ansible.builtin.import_role: {name: backup, tasks_from: stop, rolespec_validate: false}
          when: convert_is_old and millrace_installed != ''

        - name: Copy its nodes
          ansible.builtin.import_role: {name: backup, tasks_from: fetch, rolespec_validate: false}
          vars:
            millrace_backup_name: "{{ hostvars[millrace_plan.first].convert_name }}"
          when: begins

        - name: No copy is missing
          ansible.builtin.import_role: {name: common, tasks_from: together, rolespec_validate: false}

        - name: Prepare the new data
          ansible.builtin.import_role: {name: backup, tasks_from: prepare, rolespec_validate: false}
          vars:
            millrace_backup_source: >-
              {{ millrace_backup_to }}/{{ millrace_site_group }}/{{ convert_name ~ ('' if millrace_mates[1:] else '.tar.gz') }}
          when: begins

        - name: Found the managed site
          ansible.builtin.import_role: {name: backup, tasks_from: found, rolespec_validate: false}
          vars:
            is_prepared: "{{ begins and millrace_is_first or convert_resumes }}"
            is_old: "{{ convert_is_old }}"

- name: The other hosts join it
  ansible.builtin.import_playbook: site.yml
  vars:
    site_hosts: "{{ '!all' if ansible_check_mode else 'millrace' }}"
