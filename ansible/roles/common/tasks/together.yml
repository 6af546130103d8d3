---
- name: All hosts of the site take part
  ansible.builtin.assert:
    that: missing | length == 0
    fail_msg: "Site {{ millrace_site }} stays as it is now: {{ missing | join(', ') }} failed, or is left out by --limit."
    quiet: true
  vars:
    excused: "{{ millrace_plan.down if millrace_common_excuses_down | default(false) else [] }}"
    missing: "{{ millrace_mates | difference(ansible_play_hosts + excused) }}"
