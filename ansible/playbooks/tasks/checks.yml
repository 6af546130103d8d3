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

# Otherwise a run that is interrupted would leave a provisioned site of which the controller has no record.
- name: Begin the record of the site's clients
  ansible.builtin.shell: umask 077 && mkdir -p "$folder" && echo '{}' >"$folder/clients.json"
  environment: {folder: "{{ millrace_site_dir }}"}
  delegate_to: localhost
  become: false
  changed_when: false
  when: millrace_is_managed and millrace_is_first and (millrace_site_dir ~ '/clients.json') is not file
  tags: always
