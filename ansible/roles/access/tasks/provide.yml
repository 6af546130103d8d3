---
# A playbook fails for the tokens that the site refuses only at its end, so that the site is complete by then.
- name: Roles, limits and tokens
  millrace_access:
    folder: "{{ millrace_site_dir }}"
    clients: "{{ millrace_access_wanted }}"
    tokens: "{{ dict(files | map('basename') | map('splitext') | map('first') | zip(query('ansible.builtin.file', *files))) }}"
    applied: "{{ lookup('ansible.builtin.file', record) | from_json if record is file else {} }}"
    proofs: "{{ lookup('ansible.builtin.file', proofs) | from_json if proofs is file else {} }}"
    only_checks: "{{ not millrace_is_managed }}"
  vars:
    files: "{{ query('ansible.builtin.fileglob', millrace_site_dir ~ '/*.token') if millrace_site_dir is directory else [] }}"
    record: "{{ millrace_site_dir }}/clients.json"
    proofs: "{{ millrace_site_dir }}/tokens.json"
  register: millrace_access_checked
  when:
    - millrace_has_tls and (millrace_is_first or millrace_is_managed and millrace_access_here | default(false))
    - millrace_running | length > 0 or not ansible_check_mode
