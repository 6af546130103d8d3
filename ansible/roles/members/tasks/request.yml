---
# Parameter: requests, a list of argument lists for `millrace cluster`. Each may be repeated without harm.
- name: Change the site map
  ansible.builtin.command:
    argv: >-
      {{ ['millrace', 'cluster'] + item + ['--json', '--node', millrace_socket]
         + (['--fewer-copies'] if item[0] == 'remove' and millrace_remove_fewer_copies | bool else [])
         + (['--dry-run'] if ansible_check_mode else []) }}
  loop: "{{ requests }}"
  loop_control:
    label: "{{ item | join(' ') }}"
  register: millrace_members_requested
  # The meta leader counts a new node as down until its first report.
  until: millrace_members_requested is succeeded
  retries: 3
  delay: 1
  changed_when: millrace_members_requested.rc == 0 and (millrace_members_requested.stdout | from_json).changed
  check_mode: false
  vars:
    first: "{{ (millrace_plan.additions + requests) | first }}"
  # A dry run does not see the requests before it, and needs a running node.
  when: not ansible_check_mode or millrace_common_look.site | length > 0 and (item in millrace_plan.additions or item == first)

- name: Requests that check mode cannot try
  ansible.builtin.debug:
    msg: "Would run: millrace cluster {{ item | join(' ') }}"
  loop: "{{ millrace_members_requested.results | select('skipped') | map(attribute='item') | list }}"
  changed_when: item[0] != 'set'

- name: Warnings of the site
  ansible.builtin.debug:
    msg: "{{ outcomes[-1].warning }}"
  vars:
    outcomes: "{{ millrace_members_requested.results | select('changed') | map(attribute='stdout') | map('from_json') | list }}"
  # Growing to three nodes passes through two, so only the last request tells what the site becomes.
  when: outcomes | length > 0 and outcomes[-1].warning | default('', true) != ''
