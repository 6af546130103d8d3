---
- name: Check the client networks
  ansible.builtin.import_tasks: check.yml

- name: Service that loads the rules
  millrace_copy:
    content: "{{ lookup('ansible.builtin.file', 'millrace-firewall.service', rstrip=false) }}"
    dest: /etc/systemd/system/millrace-firewall.service
    owner: root
    group: root
    mode: "0644"

- name: Compare the rules
  millrace_copy:
    content: "{{ millrace_firewall_text }}"
    dest: /etc/nftables-millrace.conf
    owner: root
    group: root
    mode: "0600"
  check_mode: true
  register: millrace_firewall_file

- name: Load them, and keep them if Ansible can log in again  # noqa: no-handler
  millrace_firewall:
    rules: "{{ millrace_firewall_text }}"
    seconds: "{{ millrace_firewall_trial_s }}"
  when: millrace_firewall_file is changed or 'millrace-firewall.service' not in millrace_units.running
