---
- name: Gateway
  when: millrace_state != 'absent' and not millrace_blank
  block:
    - name: Run the gateway
      ansible.builtin.include_tasks: run.yml
      when: millrace_gateway_is_wanted

    - name: Do without it
      ansible.builtin.import_tasks: stop.yml
      when: not millrace_gateway_is_wanted and 'millrace-gateway' in millrace_common_look.packages
