---
- name: The site accepts the tokens that the controller has
  ansible.builtin.fail:
    msg: "{{ millrace_access_checked.refused | join(' ') }}"
  when: millrace_access_checked.refused | default([]) | length > 0
