---
- name: Configuration
  ansible.builtin.template:
    src: millraced.yaml.j2
    dest: /etc/millrace/millraced.yaml
    owner: root
    group: millrace
    mode: "0640"
    validate: /bin/sh -c {{ millrace_config_judge | quote }} %s
  notify: Reload the node

- name: Where the command finds the node
  ansible.builtin.copy:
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
