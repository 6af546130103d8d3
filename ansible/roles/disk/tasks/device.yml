---
- name: What is on the device, and what is mounted
  ansible.builtin.shell: |
    test -b {{ millrace_disk_device | quote }} || { echo "this is no block device" >&2; exit 1; }
    blkid --probe --output export {{ millrace_disk_device | quote }}
    [ "$(mountpoint --fs-devno /var/lib/millrace)" != "$(mountpoint --devno {{ millrace_disk_device | quote }})" ] || echo MOUNTED
  register: millrace_disk_found
  changed_when: false
  check_mode: false

- name: Nothing is overwritten
  ansible.builtin.assert:
    that: found | length == 0 or found == ['TYPE=' ~ millrace_disk_type]
    fail_msg: "{{ millrace_disk_device }} is neither blank nor {{ millrace_disk_type }}: it has {{ found | join(', ') }}."
    quiet: true
  vars:
    found: "{{ millrace_disk_found.stdout_lines | select('match', '(PT)?TYPE=') | list }}"

- name: Nothing is hidden
  ansible.builtin.assert:
    that: not millrace_machine.has_data or 'MOUNTED' in millrace_disk_found.stdout_lines
    fail_msg: >-
      /var/lib/millrace has data that is not on {{ millrace_disk_device }}. Stop the node, empty the folder, and run the
      playbook replace-node.
    quiet: true

- name: File system
  community.general.filesystem:
    dev: "{{ millrace_disk_device }}"
    fstype: "{{ millrace_disk_type }}"

- name: Its UUID, since names of devices change
  ansible.builtin.command: blkid --probe --match-tag UUID --output value {{ millrace_disk_device | quote }}
  register: millrace_disk_uuid
  changed_when: false
  failed_when: millrace_disk_uuid.rc != 0 and not ansible_check_mode
  check_mode: false

# With nofail a machine whose disk has died can still be reached. The unit's StateDirectory requires the mount.
- name: Mount it, now and with the machine
  ansible.posix.mount:
    src: UUID={{ millrace_disk_uuid.stdout }}
    path: /var/lib/millrace
    fstype: "{{ millrace_disk_type }}"
    opts: noatime,nodev,nosuid,nofail
    passno: "2"
    state: mounted
