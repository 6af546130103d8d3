---
# The checksum is saved after the change, so that an interrupted run cannot forget one. A reload keeps the rows that
# wait, so only a new package, or a restored site with another name, needs a restart.
- name: See whether the gateway has changed
  ansible.builtin.shell: |
    {{ millrace_gateway_state }}
    step=restart
    if systemctl is-enabled --quiet millrace-gateway && systemctl is-active --quiet millrace-gateway; then
      case "$(cat $saved 2>/dev/null)" in
        "$now") exit 0 ;;
        "$program "*) [ "$(systemctl show --value --property CanReload millrace-gateway)" != yes ] || step=reload ;;
      esac
    fi
    echo $step
  register: millrace_gateway_step
  changed_when: ansible_check_mode and millrace_gateway_step.stdout != ''
  check_mode: false

# The hosts of a site take turns, so that another can poll meanwhile. Ansible runs an included file once for each item,
# on all hosts that have named that item.
- name: Take a turn
  ansible.builtin.include_tasks: restart.yml
  loop: ["{{ millrace_turn }}"]
  loop_control:
    loop_var: turn
  when: millrace_gateway_step.stdout | default('') != '' and not ansible_check_mode
