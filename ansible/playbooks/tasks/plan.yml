---
- name: The site is whole
  millrace_info:
    whole_within: 15
  register: rolling_look

- name: What the node has to do
  ansible.builtin.set_fact:
    rolling_from: "{{ node.version }}"
    rolling_to: "{{ to }}"
    rolling_todo: >-
      {{ to != millrace_installed or to != node.version or rolling_for == 'restart'
         or rolling_for == 'changes' and millrace_machine.restart_noted }}
    rolling_outcome: ""
    rolling_site: "{{ millrace_site }}"
    rolling_mates: "{{ millrace_mates | difference(millrace_plan.joining) | sort }}"
    # The leader of the site's own state comes last, and before it those that lead most shards.
    rolling_rank: "{{ [node.meta_leader == node.server, node.leads, inventory_hostname] }}"
  vars:
    node: "{{ rolling_look.node }}"
    to: "{{ millrace_version if rolling_for in ['upgrade', 'rollback'] else millrace_installed }}"

- name: It is the playbook for this direction
  ansible.builtin.assert:
    that: rolling_to == rolling_from or rolling_for == needed
    fail_msg: "{{ inventory_hostname }} runs {{ rolling_from }}. The playbook {{ needed }} takes it to {{ rolling_to }}."
    quiet: true
  vars:
    needed: "{{ 'upgrade' if rolling_to is version(rolling_from, '>') else 'rollback' }}"

- name: The release supports the level of the site
  ansible.builtin.assert:
    that: rolling_to is version(first_release_of_level[[rolling_look.node.level, 13] | max], '>=')
    fail_msg: >-
      Site {{ millrace_site }} cannot go back to {{ rolling_to }}: its upgrade is ended, and it has level
      {{ rolling_look.node.level }}.
    quiet: true
  vars:
    first_release_of_level: {13: "0.14.0", 14: "0.15.0"}  # Each new level gets an entry.
  when: rolling_for == 'rollback'

# Gateways follow their nodes, and would lose their readings until then.
- name: The upgraded nodes will accept the gateway
  ansible.builtin.assert:
    that: gateway is version('0.14.0', '>=')
    fail_msg: >-
      {{ inventory_hostname }} runs a gateway of {{ gateway }}, which nodes after 0.14.0 refuse. Install millrace-gateway
      {{ rolling_from }} there, and restart it.
    quiet: true
  vars:
    gateway: "{{ millrace_common_look.packages['millrace-gateway'] | default(rolling_from) }}"
  when: rolling_to != rolling_from and 'millrace-gateway.service' in millrace_units.running

# A running node may have outlived its files, such as a configuration that was edited by hand.
- name: The node can start again
  ansible.builtin.command: millraced --config /etc/millrace/millraced.yaml --check
  changed_when: false
  check_mode: false
  when: rolling_todo

- name: Packages for the way there and back
  ansible.builtin.include_role:
    name: install
    tasks_from: fetch
  loop: "{{ [rolling_to, rolling_from] }}"
  loop_control:
    loop_var: millrace_install_version
  when: rolling_to != rolling_from

- name: The site goes on as a whole
  ansible.builtin.import_role:
    name: common
    tasks_from: together
    rolespec_validate: false

- name: Place in the order
  ansible.builtin.group_by:
    key: "rolling_wave_{{ '%02d' % (ranks.index(rolling_rank) + 1) }}"
  changed_when: false
  vars:
    ranks: "{{ rolling_mates | map('extract', hostvars) | selectattr('rolling_todo') | map(attribute='rolling_rank') | sort }}"
  when: rolling_todo and not ansible_check_mode

- name: What would be done
  ansible.builtin.debug:
    msg: "{{ inventory_hostname }} would restart with {{ rolling_to }}."
  changed_when: true
  when: rolling_todo and ansible_check_mode
