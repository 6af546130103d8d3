---
# A misspelt variable leaves the intended one at its default, which can close the firewall or drop a setting.
- name: All millrace_* variables are known
  ansible.builtin.assert:
    that: millrace_common_unknown | length == 0
    fail_msg: >-
      {{ millrace_common_unknown | join(' ') }} Correct the name, or list it in millrace_own_variables if it is one of
      your own.
    quiet: true
  # The playbook verify lists them among its faults.
  when: not millrace_common_reports | default(false)

- name: The collection supports the release
  ansible.builtin.assert:
    that: millrace_version is version('0.14.0', '>=')
    fail_msg: >-
      This collection needs a millrace_version of 0.14.0 or later, not {{ millrace_version }}. Raise it, or use the
      collection 2.8.0 for this site.
    quiet: true
  when: not millrace_common_reports | default(false)

# Most tasks use the list, and would each compute it from the whole inventory.
- name: List the hosts of the site
  ansible.builtin.set_fact:
    millrace_nodes: "{{ millrace_nodes }}"

- name: Notice a silent host, and choose its Python
  ansible.builtin.import_tasks: keepalive.yml
