---
- name: The hosts are those of the site
  ansible.builtin.assert:
    that: millrace_plan.errors | length == 0
    fail_msg: "{{ millrace_plan.errors | join(' ') }}"
    quiet: true

- name: Replace the CA
  millrace_member:
    step: rotate
    folder: "{{ millrace_site_dir }}"
    force: "{{ millrace_rotate_force }}"
  when: millrace_is_first

- name: Keep the new CA
  ansible.builtin.import_tasks: export.yml

- name: Give it to the programs on the node
  millrace_member:
    step: refresh
    folder: "{{ millrace_site_dir }}"
    host: "{{ (millrace_running.nodes | selectattr('server', 'eq', millrace_running.server) | first).host }}"
  when: millrace_running | length > 0

# After all centers have their new CA on the controller.
- name: Give the uplinks the new CA of their center
  ansible.builtin.import_tasks: uplinks.yml
