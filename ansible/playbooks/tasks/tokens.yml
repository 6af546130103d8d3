---
- name: The site accepts the controller's tokens and the inventory's databases
  ansible.builtin.fail:
    msg: "{{ refused | join(' ') }}"
  vars:
    refused: "{{ millrace_access_checked.refused | default([]) + millrace_databases_applied.refused | default([]) }}"
  when: refused | length > 0
