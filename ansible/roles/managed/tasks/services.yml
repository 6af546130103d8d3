---
- name: Backups, names and certificates
  millrace_config:
    settings: "{{ millrace_managed_settings }}"
    secrets: "{{ millrace_server_certificates }}"
    force: "{{ millrace_stored_force | default(false) }}"
  when: millrace_managed_settings | length > 0

- name: Keep the CA for browsers
  ansible.builtin.import_tasks: export.yml
  when: millrace_browser_names | length > 0

- name: Limit the gateways of new nodes, and end those of removed ones
  ansible.builtin.include_role: {name: access, tasks_from: managed, rolespec_validate: false}
  when: >-
    millrace_nodes | selectattr('absent') | list | length > 0
    or 'gateway' in millrace_clients | default([]) | map(attribute='name')

- name: Uplinks
  ansible.builtin.import_tasks: uplinks.yml

# This comes last, since it fails if an admin has shut out all gateways.
- name: Self-monitoring
  ansible.builtin.command: millrace monitor {{ 'on' if millrace_monitoring | bool else 'off' }} --node {{ millrace_socket }}
  register: millrace_managed_monitor
  # The site needs a moment to see a gateway that has just started.
  until: millrace_managed_monitor.rc != 5
  retries: 10
  delay: 2
  changed_when: "' already ' not in millrace_managed_monitor.stdout"
  when: millrace_monitoring is defined and not ansible_check_mode
