---
- name: The webhook files have different names
  ansible.builtin.assert:
    that: millrace_webhook_files | map('basename') | unique | list | length == millrace_webhook_files | length
    fail_msg: Two of millrace_webhook_files have the same name, and would overwrite each other. Rename one.
    quiet: true

- name: Folder of the webhook files
  ansible.builtin.file:
    path: /etc/millrace/webhooks
    state: directory
    owner: root
    group: millrace
    mode: "0750"

# The files can have secrets, which the errors of the check do not quote.
- name: Webhook files
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: /etc/millrace/webhooks/{{ item | basename }}
    owner: root
    group: millrace
    mode: "0640"
    validate: millraced --dev /nonexistent --set rules.webhook_files=%s --check
  loop: "{{ millrace_webhook_files }}"
  diff: false
  notify: Reload the node

- name: Find the webhook files
  ansible.builtin.find:
    paths: /etc/millrace/webhooks
  register: millrace_config_found

- name: Remove the webhook files that are no longer listed
  ansible.builtin.file:
    path: /etc/millrace/webhooks/{{ item }}
    state: absent
  loop: >-
    {{ millrace_config_found.files | map(attribute='path') | map('basename')
       | difference(millrace_webhook_files | map('basename') | list) }}
  diff: false
  notify: Reload the node
