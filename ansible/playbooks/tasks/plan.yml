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

- name: The release speaks the level of the site
  ansible.builtin.assert:
    that: rolling_look.node.level == 1 or rolling_to is version(first_release_of_level[rolling_look.node.level], '>=')
    fail_msg: >-
      Site {{ millrace_site }} cannot go back to {{ rolling_to }}: its upgrade is ended, and it has level
      {{ rolling_look.node.level }}.
    quiet: true
  vars:
    first_release_of_level: {2: "0.2.0", 3: "0.3.0", 4: "0.4.0", 5: "0.5.0", 6: "0.6.0", 7: "0.7.0", 8: "0.8.0",
                             9: "0.10.0", 10: "0.11.0", 11: "0.12.0", 12: "0.13.0", 13: "0.14.0"}
  when: rolling_for == 'rollback'

# The configuration is not rewritten here, and an older release does not start with a setting that it does not know.
- name: The release supports the write budget
  ansible.builtin.assert:
    that: rolling_to is version('0.6', '>=') or not millrace_machine.names_write_budget
    fail_msg: >-
      {{ inventory_hostname }} has a write budget, which {{ rolling_to }} does not support. First run the playbook site
      with millrace_version={{ rolling_from }} and millrace_log_writes_per_day=0, and without log.writes_per_day or
      log.writes_burst in millrace_settings.
    quiet: true
  when: rolling_for == 'rollback'

- name: The release supports MQTT
  ansible.builtin.assert:
    that: rolling_to is version('0.6', '>=') or not millrace_machine.names_mqtt
    fail_msg: >-
      {{ inventory_hostname }} has MQTT settings, which {{ rolling_to }} does not support. First run the playbook site
      with millrace_version={{ rolling_from }}, without the millrace_mqtt variables, and without mqtt in millrace_settings.
    quiet: true
  when: rolling_for == 'rollback'

- name: The release supports webhooks
  ansible.builtin.assert:
    that: rolling_to is version('0.8', '>=') or not millrace_machine.names_webhooks
    fail_msg: >-
      {{ inventory_hostname }} has webhook files, which {{ rolling_to }} does not support. First run the playbook site
      with millrace_version={{ rolling_from }}, and without millrace_webhook_files.
    quiet: true
  when: rolling_for == 'rollback'

- name: The release supports rules
  ansible.builtin.assert:
    that: rolling_to is version('0.6', '>=') or not millrace_machine.names_rules
    fail_msg: >-
      {{ inventory_hostname }} has settings for rules, which {{ rolling_to }} does not support. First run the playbook site
      with millrace_version={{ rolling_from }}, and without millrace_rule_files and millrace_alertmanager.
    quiet: true
  when: rolling_for == 'rollback'

- name: The release supports quotas
  ansible.builtin.assert:
    that: rolling_to is version('0.7', '>=') or not millrace_machine.names_quotas
    fail_msg: >-
      {{ inventory_hostname }} has settings for quotas, which {{ rolling_to }} does not support. First run the playbook site
      with millrace_version={{ rolling_from }}, without the millrace_quota variables, and without quotas in millrace_settings.
    quiet: true
  when: rolling_for == 'rollback'

- name: The release supports the settings for devices
  ansible.builtin.assert:
    that: rolling_to is version('0.7', '>=') or not millrace_machine.device_keys_of_0_7
    fail_msg: >-
      {{ inventory_hostname }} has the settings {{ millrace_machine.device_keys_of_0_7 | join(', ') }}, which {{ rolling_to }}
      does not support. First run the playbook site with millrace_version={{ rolling_from }}, without them in
      millrace_settings and millrace_mqtt_rules, and without the millrace_rejected variables.
    quiet: true
  when: rolling_for == 'rollback'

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
