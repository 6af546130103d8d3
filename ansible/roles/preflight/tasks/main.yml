---
- name: The inventory describes a site
  ansible.builtin.assert:
    that:
      - millrace_site_group | length > 0
      - millrace_nodes | map(attribute='id') | unique | length == millrace_nodes | length
      - millrace_nodes | map(attribute='host') | unique | length == millrace_nodes | length
      - millrace_nodes | map(attribute='id') | min > 0
      - millrace_nodes | map(attribute='id') | max < 65536
      - millrace_nodes | map(attribute='host') | reject('match', '^[0-9a-fA-F.:]+$') | length == 0
      - millrace_nodes | map(attribute='zone') | select | reject('match', '^[A-Za-z0-9._-]{1,31}$') | length == 0
    fail_msg: >-
      A site is a group site_NAME. Each host has its own millrace_node_id from 1 to 65535, and its own IP address in
      millrace_address or ansible_host. A millrace_zone has up to 31 letters, digits, '.', '-' and '_'.
      Here: {{ millrace_site_group }} {{ millrace_nodes }}
    quiet: true

- name: The site can become what the inventory describes
  ansible.builtin.assert:
    that: millrace_plan.errors | length == 0
    fail_msg: "{{ millrace_plan.errors | join(' ') }}"
    quiet: true

- name: The variables fit a managed site
  ansible.builtin.assert:
    that:
      - millrace_tls_mode == 'demand'
      - "'tls' not in millrace_settings | default({}) and not millrace_pki_deny | default([])"
      - (millrace_gateway | default({})).scrape | default([]) | selectattr('job', 'eq', 'millrace')
        | rejectattr('targets', 'defined') | list == []
    fail_msg: >-
      A managed site always requires TLS. Remove millrace_tls_mode and millrace_pki_deny, move the section tls from
      millrace_settings to millrace_stored_settings, and replace the scrape job millrace with 'millrace_monitoring: true'.
    quiet: true
  when: millrace_is_managed

- name: Only a managed site has the variables for one
  ansible.builtin.assert:
    that:
      - not millrace_monitoring | default(false) | bool and millrace_backup_every | default('0') | string == '0'
      - not millrace_browser_names | default([]) and not millrace_server_certificates | default({})
    fail_msg: >-
      Site {{ millrace_site }} is not managed, so millrace_monitoring, millrace_backup_every, millrace_browser_names and
      millrace_server_certificates would have no effect. Set them only for managed sites, or convert this one.
    quiet: true
  when: not millrace_is_managed

# The firewalls of the other nodes would block the address that this one really has.
- name: A running node keeps an address that its machine has
  ansible.builtin.assert:
    that: wanted | lower in millrace_machine.addresses or current not in millrace_machine.addresses
    fail_msg: >-
      {{ inventory_hostname }} runs at {{ current }} and does not have the address {{ wanted }} that the inventory gives
      it. Correct the inventory, or configure the new address on the machine first.
    quiet: true
  vars:
    wanted: "{{ (millrace_nodes | selectattr('name', 'eq', inventory_hostname) | first).host }}"
    current: "{{ (millrace_running.nodes | selectattr('server', 'eq', millrace_running.server) | first).host }}"
  when: millrace_running | length > 0

- name: The machine can run a node
  ansible.builtin.assert:
    that:
      - system[0] in oldest and system[1] is version(oldest[system[0]], '>=')
      - millrace_machine.arch in ['amd64', 'arm64', 'riscv64']
      - millrace_machine.memory_mib >= millrace_preflight_memory_mib
      - millrace_installed != '' or millrace_disk_device | default('') != ''
        or millrace_machine.free_mib >= millrace_preflight_disk_mib
    fail_msg: >-
      A node needs Debian 12, Ubuntu 24.04 or later, amd64, arm64 or riscv64, {{ millrace_preflight_memory_mib }} MiB of
      memory and {{ millrace_preflight_disk_mib }} MiB free below /var/lib. {{ inventory_hostname }} has {{ millrace_machine }}
    quiet: true
  vars:
    system: "{{ millrace_machine.system.split(' ') }}"
    oldest: {debian: "12", ubuntu: "24.04"}

- name: A node that runs is from the package
  ansible.builtin.assert:
    that: millrace_installed != '' or millrace_running | length == 0
    fail_msg: >-
      {{ inventory_hostname }} runs a node that was installed by hand.
      docs/operate/upgrading.md says how it gets the package.
    quiet: true

- name: A node that runs is upgraded by the playbook for it
  ansible.builtin.assert:
    that: millrace_installed in ['', millrace_version]
    fail_msg: >-
      {{ inventory_hostname }} runs {{ millrace_installed }}, and the inventory wants {{ millrace_version }}. Run the
      playbook upgrade, or set millrace_version to {{ millrace_installed }}.
    quiet: true

- name: The clocks of the site agree
  ansible.builtin.assert:
    that: leads | max - leads | min <= millrace_preflight_clock_spread_s
    fail_msg: >-
      The clocks of site {{ millrace_site }} are {{ leads | max - leads | min }} s apart. Set them with
      'date --set', then run this again.
    quiet: true
  vars:
    leads: "{{ millrace_looks | map(attribute='machine.lead_s') | list }}"

# A node that demands TLS and one without it cannot speak with each other.
- name: A site with data changes over to TLS in two steps
  ansible.builtin.assert:
    that: "[mode, millrace_tls_mode] not in [['off', 'demand'], ['demand', 'none']]"
    fail_msg: >-
      Site {{ millrace_site }} runs {{ 'without' if mode == 'off' else 'with' }} TLS. Run this with millrace_tls_mode
      set to accept first, and change its clients over.
    quiet: true
  vars:
    mode: "{{ millrace_running.tls.mode | default(millrace_stored.tls_mode | default('')) }}"
  when: not millrace_is_managed and (not millrace_preflight_restores or millrace_running | length > 0)

# Empty nodes could form a new site beside the old one. A node that still waits for them tells them what it has.
- name: A machine that replaces a member is brought in by the playbook for it
  ansible.builtin.assert:
    that: >-
      (inventory_hostname not in millrace_plan.empty if millrace_is_managed else
       millrace_machine.has_data or millrace_is_joining or states | reject('eq', 'waiting') | list | length == 0)
    fail_msg: >-
      {{ inventory_hostname }} has no data, but its site has. Run the playbook replace_node with
      -e millrace_replace={{ inventory_hostname }}.{{ ' If its data disk still works, mount it at /var/lib/millrace and
      start millraced instead.' if millrace_disk_device | default('') != '' else '' }}
    quiet: true
  vars:
    states: "{{ millrace_looks | selectattr('machine.has_data') | map(attribute='node.state', default='down') | list }}"
  when: not millrace_preflight_may_be_empty

# Without clients.json, a run would take each client for a new one, and admit those that the site has revoked.
- name: The controller has its record of a site that was provisioned
  ansible.builtin.assert:
    that: millrace_pki_lost | bool or millrace_restore_without_key | default(false) | bool
    fail_msg: >-
      Ansible has provisioned site {{ millrace_site }}, but {{ millrace_site_dir }}/clients.json is missing, so this run
      would admit revoked clients again and issue new tokens. Copy that folder from the controller that has it. If it is
      lost, remove the revoked clients from the inventory, and add -e millrace_pki_lost=true once.
    quiet: true
  when:
    - millrace_is_managed and millrace_machine.site_key | default('') != '' and (millrace_site_dir ~ '/clients.json') is not file
    - millrace_machine.has_given_tokens or millrace_machine.is_provisioned

- name: The site goes on as a whole
  ansible.builtin.import_role:
    name: common
    tasks_from: together
    rolespec_validate: false
