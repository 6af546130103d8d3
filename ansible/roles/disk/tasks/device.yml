---
- name: Check the device
  ansible.builtin.import_tasks: check.yml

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

- name: Create the folder for the node's drop-in files
  ansible.builtin.file:
    path: /etc/systemd/system/millraced.service.d
    state: directory
    owner: root
    group: root
    mode: "0755"
  when: millrace_common_look.files['/etc/systemd/system/millraced.service.d'] | default('') != 'root root 0755'

# In a container, systemd ignores the devices in /etc/fstab, so the unit has no mount that it could require. The node
# would start empty on the system's disk.
- name: Start the node only if the disk is mounted
  millrace_copy:
    dest: /etc/systemd/system/millraced.service.d/disk.conf
    content: |
      # Written by Ansible (millrace.edge.disk). Delete this file if the data no longer has a disk of its own.
      [Unit]
      AssertPathIsMountPoint=/var/lib/millrace
    owner: root
    group: root
    mode: "0644"
  register: millrace_disk_assertion

- name: Have systemd read the condition
  ansible.builtin.systemd:
    daemon_reload: true
  when: millrace_disk_assertion.changed and not ansible_check_mode
