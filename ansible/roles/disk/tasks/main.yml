---
- name: Disk of its own
  ansible.builtin.include_tasks: device.yml
  when: millrace_disk_device != ''
