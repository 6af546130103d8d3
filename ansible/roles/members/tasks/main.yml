---
# Once a site has a map, a node that loses its disk must not found another site.
- name: Founders get cluster.join
  ansible.builtin.include_role: {name: config}
  when:
    - millrace_plan.has_map and not millrace_is_managed
    - millrace_stored | length > 0 and not millrace_stored.join and inventory_hostname in millrace_mates

- name: Changes of a site that does not run yet
  ansible.builtin.debug:
    msg: "Would run: millrace cluster {{ item | join(' ') }}"
  loop: "{{ millrace_members_changes }}"
  changed_when: true
  when: millrace_is_first and not millrace_plan.has_map and ansible_check_mode

- name: Change the site
  ansible.builtin.include_tasks: change.yml
  when: millrace_plan.has_map and (millrace_members_move or millrace_members_set | length > 0)

- name: Shut removed nodes out
  ansible.builtin.include_tasks: removed.yml
  when: millrace_nodes | selectattr('absent') | list | length > 0
