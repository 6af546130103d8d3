---
- name: Roles, limits and tokens
  millrace_access:
    folder: "{{ millrace_site_dir }}"
    clients: "{{ millrace_access_wanted }}"
    issued: "{{ tokens | map('basename') | map('regex_replace', '[.]token$', '') | list }}"
    applied: "{{ lookup('ansible.builtin.file', record) | from_json if record is file else {} }}"
  vars:
    tokens: "{{ query('ansible.builtin.fileglob', millrace_site_dir ~ '/*.token') if millrace_site_dir is directory else [] }}"
    record: "{{ millrace_site_dir }}/clients.json"
  when:
    - millrace_is_managed and (millrace_is_first or millrace_access_here | default(false))
    - millrace_running | length > 0 or not ansible_check_mode
