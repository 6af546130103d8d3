---
# The checksum is saved after the restart, so that an interrupted run cannot forget one. A restored site has another
# name, which the gateway has to meet anew. Hosts take turns, so that another can poll meanwhile.
- name: Restart the gateway if it has changed, and enable it
  ansible.builtin.shell: |
    set -e
    saved=/var/cache/millrace/gateway.started
    sums=$(cd /etc/millrace; sha256sum gateway.yaml gateway.token tls/ca.crt 2>&1 || true)
    now="{{ millrace_site }} $(dpkg-query --show millrace-gateway) $sums"
    if systemctl is-enabled --quiet millrace-gateway && systemctl is-active --quiet millrace-gateway &&
        [ "$now" = "$(cat $saved 2>/dev/null)" ]; then
      exit 0
    fi
    echo restart
    {% if not ansible_check_mode %}
    systemctl enable --quiet millrace-gateway
    systemctl reset-failed millrace-gateway || true
    systemctl restart millrace-gateway || { journalctl --unit millrace-gateway --lines 10 --no-pager >&2; exit 1; }
    mkdir -p /var/cache/millrace
    (umask 077; echo "$now" >$saved)
    {% endif %}
  register: millrace_gateway_started
  changed_when: millrace_gateway_started.stdout | length > 0
  check_mode: false
  throttle: 1
