---
- name: Compare the configuration with the inventory
  ansible.builtin.template:
    src: millraced.yaml.j2
    dest: /etc/millrace/millraced.yaml
    mode: "0640"
  register: millrace_config_compared
  check_mode: true
  vars:
    # A site gets its first map by itself. Its files stay valid until the next run of the playbook site.
    millrace_config_joins: "{{ millrace_stored.join | default(false) }}"
