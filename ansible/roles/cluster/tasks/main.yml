---
- name: Wait until the node serves, and has what the others have
  ansible.builtin.command: >-
    millrace node wait --state serving {{ '' if millrace_cluster_excuses_copies | default(false) else '--caught-up' }}
    --version {{ millrace_cluster_version }} --timeout {{ millrace_cluster_timeout }}s
  register: millrace_cluster_wait
  changed_when: false
  when: not ansible_check_mode and millrace_cluster_version is version('0.2', '>=')

- name: The same, of a release without that command
  ansible.builtin.uri:
    url: http://127.0.0.1:7403/status
    return_content: true
  register: millrace_cluster_status
  until: >-
    millrace_cluster_status.json is defined and millrace_cluster_status.json.ready
    and millrace_cluster_status.json.version == millrace_cluster_version
  retries: "{{ millrace_cluster_timeout | int }}"
  delay: 1
  when: not ansible_check_mode and millrace_cluster_version is version('0.2', '<')
