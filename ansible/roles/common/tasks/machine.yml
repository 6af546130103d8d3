---
- name: Look at the machine
  millrace_info:
    controller_time: "{{ now().timestamp() | int }}"
    data_device: "{{ millrace_disk_device | default('') }}"
    folder: "{{ millrace_backup_scheduled_dir | default('') }}"
  register: millrace_common_look
