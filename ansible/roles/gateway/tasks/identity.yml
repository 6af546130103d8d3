---
- name: Keep the identity of a host
  ansible.builtin.fetch:
    src: /etc/millrace/{{ item }}
    dest: "{{ millrace_site_dir }}/{{ item }}"
    flat: true
    fail_on_missing: false
  loop: [opcua.key, opcua.der]
  when: (millrace_site_dir ~ '/opcua.der') is not file
  no_log: true
