---
- name: Backup on the node
  when: not ansible_check_mode
  block:
    - name: Empty folder
      ansible.builtin.file:
        path: "{{ millrace_backup_dir }}/incoming"
        state: "{{ item }}"
        mode: "0700"
      loop: [absent, directory]

    - name: Unpack
      ansible.builtin.unarchive:
        src: "{{ millrace_restore_from }}"
        dest: "{{ millrace_backup_dir }}/incoming"

    - name: Verify
      ansible.builtin.command: millrace fsck {{ millrace_backup_dir | quote }}/incoming
      changed_when: false
