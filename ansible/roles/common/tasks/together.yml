---
- name: All hosts of the site take part
  ansible.builtin.assert:
    that: millrace_mates is subset(ansible_play_hosts)
    fail_msg: >-
      Site {{ millrace_site }} stays as it is now: {{ millrace_mates | difference(ansible_play_hosts) | join(', ') }}
      failed, or is left out by --limit.
    quiet: true
