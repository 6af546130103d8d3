---
- name: Compare the configuration with the inventory
  ansible.builtin.template:
    src: millraced.yaml.j2
    dest: /etc/millrace/millraced.yaml
    mode: "0640"
  register: millrace_config_compared
  check_mode: true
