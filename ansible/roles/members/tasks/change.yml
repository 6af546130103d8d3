---
# A site that was stopped has only now shown its map.
- name: The site can become what the inventory describes
  ansible.builtin.assert:
    that: millrace_plan.errors | length == 0 and millrace_plan.empty | length == 0
    fail_msg: >-
      {{ millrace_plan.errors | join(' ')
         or millrace_plan.empty | join(', ') ~ ' has no data, but its site has. Run the playbook replace_node.' }}
    quiet: true

- name: Postpone adding and removing nodes
  ansible.builtin.debug:
    msg: >-
      Postponed until {{ millrace_plan.down | join(', ') }} can be reached, or is marked absent:
      {{ millrace_members_postponed | map('join', ' ') | join('; ') }}.
  when: millrace_is_first and millrace_members_postponed | length > 0

# Before they are added: so the site never plans with a node that cannot start.
- name: Start the new nodes
  ansible.builtin.include_role: {name: service}
  when: millrace_is_joining and not millrace_members_postponed

- name: Join the data nodes of a managed site
  ansible.builtin.include_tasks: join.yml
  vars:
    joiners: "{{ millrace_plan.additions }}"
  when: millrace_is_managed and not millrace_members_postponed and millrace_plan.additions | length > 0

- name: The new nodes run
  ansible.builtin.command: millrace node status
  register: millrace_members_started
  until: millrace_members_started is succeeded
  retries: "{{ millrace_cluster_timeout | default(120) }}"
  delay: 1
  changed_when: false
  when: millrace_is_joining and not millrace_is_managed and not millrace_members_postponed and not ansible_check_mode

- name: No host has failed
  ansible.builtin.import_role: {name: common, tasks_from: together, rolespec_validate: false}

- name: Add data nodes, and update addresses and zones
  ansible.builtin.include_tasks: request.yml
  vars:
    requests: "{{ millrace_plan.updates + ([] if millrace_members_postponed or millrace_is_managed else millrace_plan.additions) }}"
  when: millrace_is_first

- name: The new data nodes serve
  ansible.builtin.command: millrace node wait --state serving --timeout {{ millrace_cluster_timeout | default(120) }}s
  changed_when: false
  when: millrace_is_joining and not millrace_arbiter | bool and not millrace_members_postponed and not ansible_check_mode

- name: No node is removed after one has failed to join
  ansible.builtin.import_role: {name: common, tasks_from: together, rolespec_validate: false}

# In this order: a replication factor needs its nodes, a removal its replication factor, and an arbiter two data nodes.
- name: Set the placement, remove nodes, and add an arbiter
  ansible.builtin.include_tasks: request.yml
  vars:
    arbiters: "{{ [] if millrace_is_managed else millrace_plan.arbiters }}"
    requests: "{{ millrace_members_set + ([] if millrace_members_postponed else millrace_plan.removals + arbiters) }}"
  when: inventory_hostname == millrace_plan.first_staying

- name: Join the arbiter of a managed site
  ansible.builtin.include_tasks: join.yml
  vars:
    joiners: "{{ millrace_plan.arbiters }}"
  when: millrace_is_managed and not millrace_members_postponed and millrace_plan.arbiters | length > 0

- name: Set the zone of the arbiter
  ansible.builtin.include_tasks: request.yml
  vars:
    requests: "{{ millrace_plan.updates }}"
  when: millrace_is_managed and millrace_is_first and millrace_nodes | selectattr('arbiter') | list | length > 0

# In steps of a minute, since an idle SSH connection may not last for hours.
- name: Wait until all replicas are in place
  ansible.builtin.command: millrace cluster wait --timeout 60s --node {{ millrace_socket }}
  register: millrace_members_wait
  until: millrace_members_wait is succeeded
  retries: "{{ [millrace_members_timeout | int // 60, 1] | max }}"
  delay: 1
  changed_when: false
  when:
    - inventory_hostname == millrace_plan.first_staying and not millrace_plan.down and not ansible_check_mode
    - millrace_members_move or millrace_members_requested is changed or millrace_is_managed

- name: The replicas have moved
  ansible.builtin.import_role: {name: common, tasks_from: together, rolespec_validate: false}

- name: See which nodes were retired
  ansible.builtin.include_role: {name: common, tasks_from: look, rolespec_validate: false}
  when: millrace_nodes | selectattr('absent') | list | length > 0 and not ansible_check_mode
