---
- name: Check the names of variables
  ansible.builtin.import_tasks: variables.yml

- name: Look at the machine
  millrace_info:
    controller_time: "{{ now().timestamp() | int }}"
    data_device: "{{ millrace_disk_device | default('') }}"
  register: millrace_common_look
