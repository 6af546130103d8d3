---
- name: The rule files have different names
  ansible.builtin.assert:
    that: millrace_rule_files | map('basename') | unique | list | length == millrace_rule_files | length
    fail_msg: Two of millrace_rule_files have the same name, and would overwrite each other. Rename one.
    quiet: true

- name: Folders of the rule files and the Alertmanagers' credentials
  ansible.builtin.file:
    path: /etc/millrace/{{ item }}
    state: directory
    owner: root
    group: millrace
    mode: "0750"
  loop: [rules, alertmanager]

- name: Rule files
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: /etc/millrace/rules/{{ item | basename }}
    owner: root
    group: millrace
    mode: "0640"
    validate: millraced --dev /nonexistent --set rules.files=%s --check
  loop: "{{ millrace_rule_files }}"
  notify: Reload the node

# Without millrace_rule_files, the folder may have the operator's own files, named in millrace_settings.
- name: Keep only the listed rule files
  when: millrace_rule_files | length > 0
  block:
    - name: Find the rule files
      ansible.builtin.find:
        paths: /etc/millrace/rules
      register: millrace_config_found

    - name: Remove the rule files that are no longer listed
      ansible.builtin.file:
        path: /etc/millrace/rules/{{ item }}
        state: absent
      loop: >-
        {{ millrace_config_found.files | map(attribute='path') | map('basename')
           | difference(millrace_rule_files | map('basename') | list) }}
      notify: Reload the node

- name: Credentials for the Alertmanagers
  ansible.builtin.copy:
    content: "{{ millrace_alertmanager[item] | string | trim }}\n"
    dest: /etc/millrace/alertmanager/{{ item }}
    owner: root
    group: millrace
    mode: "0640"
  loop: "{{ millrace_config_secrets | select('in', millrace_alertmanager) | list }}"
  no_log: true
  diff: false
