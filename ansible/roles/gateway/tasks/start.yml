---
# The checksum is saved after the change, so that an interrupted run cannot forget one. A reload keeps the rows that
# wait, so only a new package, or a restored site with another name, needs a restart. Hosts take turns, so that another
# can poll meanwhile.
- name: Reload or restart the gateway if it has changed, and enable it
  ansible.builtin.shell: |
    set -e
    saved=/var/cache/millrace/gateway.started
    program="{{ millrace_site }} $(dpkg-query --show millrace-gateway)"
    now="$program $(cd /etc/millrace; sha256sum gateway.yaml gateway.token tls/ca.crt $(ls opcua* uplink-*.crt 2>/dev/null) 2>&1 || true)"
    step=restart lost=
    if systemctl is-enabled --quiet millrace-gateway && systemctl is-active --quiet millrace-gateway; then
      case "$(cat $saved 2>/dev/null)" in
        "$now") exit 0 ;;
        "$program "*) [ "$(systemctl show --value --property CanReload millrace-gateway)" != yes ] || step=reload ;;
      esac
    fi
    echo $step
    {% if not ansible_check_mode %}
    since=@$(date +%s.%6N)
    said() { journalctl --unit millrace-gateway --since "$since" --output cat --no-pager "$@"; }
    has_said() { case "$(said)" in *"$1"*) ;; *) return 1 ;; esac; }
    fail() { said --lines 10 >&2; echo "$1" >&2; exit 1; }
    if [ $step = reload ]; then
      systemctl reload millrace-gateway || fail "The gateway did not reload."
      for _ in $(seq 240); do
        if has_said 'reloaded /' || has_said 'could not reload'; then break; fi
        sleep 0.5
      done
      has_said 'reloaded /' || fail "The gateway did not reload, and runs with its old configuration."
    else
      systemctl enable --quiet millrace-gateway
      systemctl reset-failed millrace-gateway || true
      systemctl stop millrace-gateway
      ! systemctl is-failed --quiet millrace-gateway || lost=yes
      systemctl start millrace-gateway || fail "The gateway did not start."
    fi
    mkdir -p /var/cache/millrace
    (umask 077; echo "$now" >$saved)
    [ -z "$lost" ] || fail "The gateway runs again, but lost rows when it stopped. Run the playbook again to continue."
    {% endif %}
  register: millrace_gateway_started
  changed_when: millrace_gateway_started.stdout | length > 0
  check_mode: false
  throttle: 1
