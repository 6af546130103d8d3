---
# A gateway that was set up by hand is left alone, unless stops_any is set.
- name: Stop and disable the gateway
  ansible.builtin.shell: |
    {% if not stops_any | default(false) %}
    grep -qs '^# Written by Ansible' /etc/millrace/gateway.yaml || exit 0
    {% endif %}
    systemctl is-enabled millrace-gateway || exit 0
    {% if not ansible_check_mode %}
    systemctl reset-failed millrace-gateway
    systemctl disable --now millrace-gateway || exit 1
    if systemctl is-failed --quiet millrace-gateway; then
      echo "The gateway lost rows when it stopped; see 'journalctl --unit millrace-gateway'." >&2
      exit 1
    fi
    {% endif %}
  register: millrace_gateway_stopped
  changed_when: millrace_gateway_stopped.stdout == 'enabled'
  check_mode: false
