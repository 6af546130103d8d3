---
- name: Credentials for MQTT brokers
  ansible.builtin.include_tasks: mqtt.yml
  when: millrace_mqtt_brokers | length > 0 and not millrace_blank

- name: Rule files, and credentials for Alertmanagers
  ansible.builtin.include_tasks: rules.yml
  when:
    - millrace_rule_files | length > 0 or millrace_alertmanager | length > 0
    - not millrace_blank

- name: Webhook files
  ansible.builtin.include_tasks: webhooks.yml
  when: millrace_webhook_files | length > 0 and not millrace_blank

# No node restarts while a host is down. A setting that no node has started with must not wait for the next power cut.
- name: See whether the configuration needs a restart
  ansible.builtin.shell:
    cmd: |
      {{ millrace_new_config }}
      cat >"$new"
      cmp -s "$new" /etc/millrace/millraced.yaml || millraced --explain-change /etc/millrace/millraced.yaml "$new"
    stdin: "{{ lookup('ansible.builtin.template', 'millraced.yaml.j2') }}"
    stdin_add_newline: false
  register: millrace_config_explained
  changed_when: false
  failed_when: false
  check_mode: false
  when: millrace_plan.down | length > 0 and millrace_running | length > 0

- name: Postpone the configuration
  ansible.builtin.debug:
    msg: >-
      The new configuration of {{ inventory_hostname }} needs a restart, and is postponed until
      {{ millrace_plan.down | join(', ') }} can be reached. {{ millrace_config_explained.stdout }}
  when: millrace_config_explained.rc | default(0) != 0

- name: Configuration
  millrace_copy:
    content: "{{ lookup('ansible.builtin.template', 'millraced.yaml.j2') }}"
    dest: /etc/millrace/millraced.yaml
    owner: root
    group: millrace
    mode: "0640"
    validate: /bin/sh -c {{ millrace_config_judge | quote }} %s
  notify: Reload the node
  when: millrace_config_explained.rc | default(0) == 0

- name: Where the command finds the node
  millrace_copy:
    content: |
      # Written by Ansible (millrace.edge.config).
      {% if millrace_has_tls %}
      node = {{ millrace_socket }}
      tls-ca = /etc/millrace/tls/ca.crt
      {% endif %}
    dest: /etc/millrace/client.conf
    owner: root
    group: root
    mode: "0644"
  when: not millrace_is_managed
