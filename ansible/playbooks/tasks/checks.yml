---
# What the playbooks that provision machines check first. Nothing here changes a host.
- name: Check the inventory and the machines
  ansible.builtin.import_role: {name: preflight}
  tags: always

- name: Check the firewall
  ansible.builtin.import_role: {name: firewall, tasks_from: check, rolespec_validate: false}
  tags: machine

- name: Check the settings
  ansible.builtin.import_role: {name: config, tasks_from: check, rolespec_validate: false}
  tags: [machine, node]

- name: Check the uplinks
  ansible.builtin.import_role: {name: gateway, tasks_from: check, rolespec_validate: false}
  tags: [clients, gateway]

- name: Leave out the sites that have failed a check
  ansible.builtin.import_role: {name: common, tasks_from: together, rolespec_validate: false}
  tags: always
