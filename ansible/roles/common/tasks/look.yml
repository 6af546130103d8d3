---
- name: Look at the machine
  millrace_info:
    controller_time: "{{ now().timestamp() | int }}"
    data_device: "{{ millrace_disk_device | default('') }}"
  register: millrace_common_look

- name: Plan
  ansible.builtin.import_tasks: plan.yml
