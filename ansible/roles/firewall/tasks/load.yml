---
# A rule that locks Ansible out would leave a machine that somebody has to travel to.
# Each of the next tasks waits for all hosts, so the delay must allow for many hosts and slow links.
- name: Former rules come back in three minutes
  ansible.builtin.command:
    argv:
      - systemd-run
      - --on-active=3min
      - --unit=millrace-firewall-back
      - --collect
      - /bin/sh
      - -c
      - |
        if [ -n "$1" ]; then
          mv "$1" /etc/nftables-millrace.conf && nft --file /etc/nftables-millrace.conf
        else
          rm -f /etc/nftables-millrace.conf && systemctl stop millrace-firewall
        fi
      - sh
      - "{{ millrace_firewall_file.backup_file | default('') }}"
  changed_when: true

- name: New rules
  ansible.builtin.systemd:
    name: millrace-firewall
    state: reloaded
    daemon_reload: true

- name: Forget the connection
  ansible.builtin.meta: reset_connection

- name: Log in again
  ansible.builtin.wait_for_connection:
    timeout: 20

- name: New rules stay
  block:
    - name: Cancel the return of the former rules
      ansible.builtin.systemd:
        name: millrace-firewall-back.timer
        state: stopped
  rescue:
    - name: Explain why the new rules do not stay
      ansible.builtin.fail:
        msg: >-
          The new firewall rules were not confirmed within three minutes, so the host returns to its former rules.
          Run the playbook again, for fewer hosts (--limit) or with more --forks.

- name: Remove the former rules
  ansible.builtin.file:
    path: "{{ millrace_firewall_file.backup_file }}"
    state: absent
  when: millrace_firewall_file.backup_file is defined
