---
# Parameter: joiners, as the arguments of `millrace cluster` that would add them. The site numbers them in the order in
# which they join, so they take turns. The loop is over positions, so that all sites take each turn together.
#
# Ansible runs included files in the order in which the hosts' responses first name them. Each host therefore includes
# every turn, and skips the tasks of those that are not its own.
- name: Next node
  ansible.builtin.include_tasks:
    file: ../../managed/tasks/join.yml
    apply:
      when: joiners[turn][1] | int == millrace_node_id | int
  loop: "{{ range(joiners | length) | list }}"
  loop_control:
    loop_var: turn
  vars:
    join_kind: "{{ 'arbiter' if millrace_arbiter | bool else 'node' }}"
  when: not ansible_check_mode

- name: Nodes that would join
  ansible.builtin.debug:
    msg: "{{ inventory_hostname }} would join site {{ millrace_site }}."
  changed_when: true
  when: ansible_check_mode and millrace_node_id | string in joiners | map(attribute=1)

- name: See the new members
  ansible.builtin.import_tasks: ../../common/tasks/look.yml
