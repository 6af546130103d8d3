---
- name: Databases that the center has
  ansible.builtin.command: millrace db list --json --node {{ millrace_socket }}
  register: millrace_access_database
  changed_when: false

# A database comes before its policies, so that none of them becomes its default.
- name: Create the missing ones
  ansible.builtin.command: millrace db create {{ item | quote }} --if-not-exists --node {{ millrace_socket }}
  loop: "{{ millrace_access_sites | map(attribute='targets') | flatten | unique | list }}"
  changed_when: true
  when: item not in millrace_access_database.stdout | from_json | map(attribute='name')
