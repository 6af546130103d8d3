---
# A gateway that was set up by hand is left alone.
- name: Stop and disable the gateway
  ansible.builtin.shell: |
    grep -qs '^# Written by Ansible' /etc/millrace/gateway.yaml || exit 0
    systemctl is-enabled millrace-gateway || exit 0
    {{ '' if ansible_check_mode else 'systemctl disable --now millrace-gateway' }}
  register: millrace_gateway_stopped
  changed_when: millrace_gateway_stopped.stdout == 'enabled'
  check_mode: false
