---
- name: Folder of limits
  ansible.builtin.file:
    path: /etc/systemd/system/millraced.service.d
    state: directory
    owner: root
    group: root
    mode: "0755"
  when:
    - not millrace_blank and (not millrace_is_managed or millrace_service_limits | length > 0)
    - millrace_common_look.files['/etc/systemd/system/millraced.service.d'] | default('') != 'root root 0755'

- name: Limits
  millrace_copy:
    dest: /etc/systemd/system/millraced.service.d/site.conf
    content: |
      # Written by Ansible (millrace.edge.service).
      [Service]
      {% for name, value in millrace_service_limits.items() %}
      {{ name }}={{ value }}
      {% endfor %}
    owner: root
    group: root
    mode: "0644"
    # Noted before the file changes, so that an interrupted run cannot forget it.
    validate: /bin/sh -c {{ millrace_note_restart | quote }} %s
  register: millrace_service_file
  when:
    - not millrace_blank
    - not millrace_is_managed or millrace_service_limits | length > 0 or millrace_machine.has_limits
    - millrace_plan.down | length == 0 or millrace_running | length == 0  # New limits need a restart.

- name: Have systemd read the limits
  ansible.builtin.systemd:
    daemon_reload: true
  when: millrace_service_file.changed and millrace_is_managed and millrace_service_limits | length > 0

- name: Reload what has changed
  ansible.builtin.meta: flush_handlers

- name: First start in the place of a dead machine
  ansible.builtin.include_tasks: rejoin.yml
  when: millrace_service_rejoin and not ansible_check_mode

- name: Start the node, now and with the machine
  ansible.builtin.systemd:
    name: millraced
    enabled: true
    state: started
    daemon_reload: "{{ millrace_service_file.changed }}"
    no_block: true
  when:
    - not millrace_blank and (millrace_service_file.changed or 'millraced.service' not in millrace_units.running)
    # Without its keys, a managed node would found a site of its own.
    - not millrace_is_managed or millrace_machine.is_managed and millrace_machine.site_key != ''
