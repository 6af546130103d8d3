---
- name: Wait until the node serves, and has what the others have
  ansible.builtin.command: >-
    millrace node wait --state serving {{ '' if millrace_cluster_excuses_copies | default(false) else '--caught-up' }}
    --version {{ millrace_cluster_version }} --timeout {{ millrace_cluster_timeout }}s
  register: millrace_cluster_wait
  changed_when: false
  when: not ansible_check_mode

- name: Wait for the first site map
  millrace_info:
    map_within: "{{ millrace_cluster_timeout }}"
  when: millrace_cluster_awaits_map | default(false) and not ansible_check_mode
