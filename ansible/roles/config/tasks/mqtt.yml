---
- name: Folder of the brokers' credentials
  ansible.builtin.file:
    path: /etc/millrace/mqtt
    state: directory
    owner: root
    group: millrace
    mode: "0750"

- name: Credentials for the brokers
  ansible.builtin.copy:
    content: "{{ item.0[item.1] | string | trim }}\n"
    dest: "/etc/millrace/mqtt/{{ item.0.name }}.{{ item.1 }}"
    owner: root
    group: millrace
    mode: "0640"
  loop: "{{ millrace_mqtt_brokers | product(millrace_config_credentials) | list }}"
  when: item.1 in item.0
  no_log: true
  diff: false
  notify: Reload the node
