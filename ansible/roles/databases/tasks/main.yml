---
- name: Centers
  ansible.builtin.import_role: {name: access, tasks_from: centers, rolespec_validate: false}

# The role stored comes only after the gateways, whose first write may create a database.
- name: Defaults of new databases
  millrace_config:
    settings: "{{ millrace_databases_settings }}"
    force: "{{ millrace_stored_force | default(false) }}"
  when: millrace_is_first and millrace_databases_settings | length > 0

# A playbook fails for what is refused only at its end, so that a restored or growing site is complete by then.
- name: Databases, retention policies and continuous queries
  millrace_database:
    databases: "{{ millrace_databases }}"
    targets: "{{ millrace_databases_targets }}"
    force: "{{ millrace_databases_force }}"
  register: millrace_databases_applied
  when: millrace_is_first and millrace_databases | length + millrace_databases_targets | length > 0
