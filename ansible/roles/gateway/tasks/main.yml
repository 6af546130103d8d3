---
- name: Gateway
  ansible.builtin.include_tasks: "{{ 'run.yml' if millrace_gateway and millrace_gateway_supported else 'stop.yml' }}"
  when: millrace_state != 'absent' and not millrace_blank
