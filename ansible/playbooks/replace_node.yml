---
# Brings a new machine or an empty disk into the place of a dead one: the same id, the same address. The site takes
# writes meanwhile. The certificate of the dead machine is refused from now on.
#
#     ansible-playbook -i INVENTORY playbooks/replace_node.yml -e millrace_replace=harbour-2
- name: Find the site
  hosts: millrace
  gather_facts: false
  tasks:
    - name: A node is named
      ansible.builtin.assert:
        that: millrace_replace | default('') in ansible_play_hosts
        fail_msg: Name a host of the inventory with -e millrace_replace=HOST.
        quiet: true
      run_once: true  # noqa: run-once[task]

    - name: Hosts of its site
      ansible.builtin.group_by:
        key: replace_site
      changed_when: false
      when: group_names | select('match', 'site_') | intersect(hostvars[millrace_replace].group_names) | length > 0

- name: Shut the dead machine out
  hosts: "{{ groups.replace_site | default('!all') }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    # With a site map, a quorum is enough: other hosts may be down, or wait for their own replacement.
    millrace_common_excuses_down: "{{ millrace_plan.has_map and millrace_replace not in millrace_plan.down }}"
    millrace_preflight_may_be_empty: "{{ is_new or millrace_plan.has_map }}"
    is_source: "{{ not is_new and (millrace_running | length > 0 and not millrace_is_joining or not millrace_plan.has_map) }}"
    is_new: "{{ inventory_hostname == millrace_replace }}"
    # Once the new machine has data, this is a second run, which only waits for it.
    is_empty: >-
      {{ millrace_replace in millrace_plan.empty if millrace_is_managed
         else not hostvars[millrace_replace].millrace_common_look.machine.has_data }}
    wanted: "{{ millrace_nodes | selectattr('name', 'eq', millrace_replace) | first }}"
    serial_file: "{{ millrace_site_dir }}/node-{{ wanted.id }}.serial"
  tasks:
    - name: Check before anything changes
      ansible.builtin.import_tasks: tasks/checks.yml

    - name: It replaces a member
      ansible.builtin.assert:
        that: millrace_replace in millrace_plan.members and not wanted.absent
        fail_msg: "{{ millrace_replace }} is not a member of site {{ millrace_site }}, or is marked absent. Run the playbook site."
        quiet: true

    - name: There are others to fetch from
      ansible.builtin.assert:
        that: serving | length > 0 and (millrace_plan.has_map or serving | length == millrace_mates | length - 1)
        fail_msg: >-
          {{ 'The' if millrace_plan.has_map else 'All' }} other nodes of site {{ millrace_site }} have to serve. If they have
          lost their quorum, see docs/operate/backup.md. Without them, restore a backup.
        quiet: true
      vars:
        serving: >-
          {{ millrace_looks | map(attribute='node') | selectattr('state', 'defined') | selectattr('state', 'eq', 'serving')
             | rejectattr('server', 'eq', wanted.id) | list }}

    - name: The old node is dead, and the new one has its address
      ansible.builtin.assert:
        that: not known.up and known.host == wanted.host
        fail_msg: >-
          {{ inventory_hostname }} knows node {{ wanted.id }} at {{ known.host }}, where it is
          {{ 'up' if known.up else 'down' }}. It has to be down, and the new machine needs that address.
        quiet: true
      vars:
        known: "{{ millrace_running.nodes | selectattr('server', 'eq', wanted.id) | first }}"
      when: is_empty and is_source

    - name: The controller can sign a certificate for it
      ansible.builtin.import_role: {name: pki, tasks_from: check}

    - name: Its certificate goes on the list
      ansible.builtin.lineinfile:
        path: "{{ millrace_site_dir }}/deny"
        line: "{{ lookup('ansible.builtin.file', serial_file) }}"
        create: true
        mode: "0600"
      delegate_to: localhost
      become: false
      when: is_empty and is_new and not millrace_is_managed and serial_file is file

    - name: The others refuse it
      ansible.builtin.include_role: {name: pki}
      when: not is_new and millrace_machine.has_data

- name: New machine
  hosts: "{{ millrace_replace | default('!all') }}"
  become: true
  gather_facts: false
  force_handlers: true
  vars:
    millrace_pki_renew: "{{ not millrace_machine.has_data }}"
    millrace_service_rejoin: "{{ not millrace_machine.has_data and not millrace_plan.has_map }}"
    millrace_cluster_timeout: 14400  # It fetches all data of the site.
  roles: [disk, install, clock, tuning, firewall, backup, pki, config, service, managed]
  tasks:
    - name: Take the place of the dead node in a managed site
      ansible.builtin.import_role: {name: managed, tasks_from: join, rolespec_validate: false}
      vars:
        join_kind: replacement
      when: inventory_hostname in millrace_plan.empty and not ansible_check_mode

    - name: Wait for its data
      ansible.builtin.import_role: {name: cluster}

    - name: Gateway
      ansible.builtin.import_role: {name: gateway}

    - name: Limit its gateway like the others
      ansible.builtin.import_role: {name: access, tasks_from: managed, rolespec_validate: false}
      vars:
        millrace_access_here: true
