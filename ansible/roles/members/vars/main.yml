---
millrace_members_options: >-
  {{ (['--replicas=' ~ millrace_replicas] if millrace_replicas is defined else [])
     + (['--dead-after=' ~ millrace_dead_after] if millrace_dead_after is defined else [])
     + (['--balance=' ~ ('on' if millrace_balance | bool else 'off')] if millrace_balance is defined else [])
     + (['--move-rate=' ~ millrace_move_rate] if millrace_move_rate is defined else []) }}
millrace_members_set: "{{ [['set'] + millrace_members_options] if millrace_members_options else [] }}"
millrace_members_changes: "{{ millrace_plan.additions + millrace_plan.removals + millrace_plan.arbiters }}"
millrace_members_move: >-
  {{ millrace_plan.is_moving or (millrace_plan.updates + millrace_members_changes) | length > 0 or millrace_backup_archive is defined }}
# The firewall of a host that is down does not admit new nodes, and it cannot take replicas from those that leave.
millrace_members_postponed: "{{ millrace_members_changes if millrace_plan.down else [] }}"
