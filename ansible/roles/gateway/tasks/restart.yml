---
- name: Reload or restart the gateway, and enable it
  ansible.builtin.shell: |
    {{ millrace_gateway_state }}
    step={{ millrace_gateway_step.stdout }} lost=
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
  changed_when: true
