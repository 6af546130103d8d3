---
- name: Look at the machine
  millrace_info:
    controller_time: "{{ now().timestamp() | int }}"
    data_device: "{{ millrace_disk_device | default('') }}"
  register: millrace_common_look

# Its node would ignore the inventory's site and certificates, and its clients would lose their CA.
- name: The node is not a managed one
  ansible.builtin.assert:
    that: not millrace_common_look.machine.is_managed | default(false)
    fail_msg: >-
      {{ inventory_hostname }} has /etc/millrace/member.yaml, so it belongs to a site that millrace init has made. The
      playbooks would overwrite its configuration and its CA. Remove it from the inventory; the role stored works on
      its own.
    quiet: true

- name: Plan
  ansible.builtin.import_tasks: plan.yml
