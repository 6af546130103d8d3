---
- name: Install the gateway
  ansible.builtin.include_role:
    name: install
  vars:
    millrace_install_package: millrace-gateway
  when:
    - millrace_state != 'absent' and not millrace_blank
    - millrace_gateway | default({}) | length > 0 or millrace_uplinks | default([]) | length > 0
      or millrace_monitoring | default(false) | bool
