---
- name: What is missing
  ansible.builtin.debug:
    msg: "{{ inventory_hostname }} would get {{ millrace_install_missing | join(', ') }}."
  changed_when: true
  when: ansible_check_mode and millrace_install_missing | length > 0

- name: Bring it to the machine, and install it
  ansible.builtin.include_tasks: "{{ millrace_install_step }}"
  loop: [fetch.yml, package.yml]
  loop_control:
    loop_var: millrace_install_step
  when: millrace_install_missing | length > 0
