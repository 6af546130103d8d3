---
- name: There is room for a token
  ansible.builtin.assert:
    that: millrace_access_now.tokens < 2
    fail_msg: >-
      {{ item.name }} has two tokens, and the controller has neither. Put the one that its devices use into
      {{ millrace_access_file }}. If none uses the older one, you can end it instead: millrace token drop {{ item.name }}
    quiet: true

- name: New token
  ansible.builtin.command: millrace token add {{ item.name | quote }} --node {{ millrace_socket }}
  register: millrace_access_token
  changed_when: true
  no_log: true

- name: Keep it on the controller
  ansible.builtin.copy:
    content: "{{ millrace_access_token.stdout }}\n"
    dest: "{{ millrace_access_file }}"
    mode: "0600"
  delegate_to: localhost
  become: false
  no_log: true
  diff: false
