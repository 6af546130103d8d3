---
- name: Certificates that the node refuses
  millrace_copy:
    content: "{{ (millrace_pki_deny + (lookup('ansible.builtin.file', file).split() if file is file else [])) | join('\n') }}\n"
    dest: /etc/millrace/tls/deny
    owner: root
    group: root
    mode: "0644"
  notify: Reload the node
  vars:
    file: "{{ millrace_site_dir }}/deny"
