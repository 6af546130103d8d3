---
- name: Folder on the controller
  ansible.builtin.file:
    path: "{{ millrace_backup_to }}/{{ millrace_site_group }}"
    state: directory
    mode: "0700"
  delegate_to: localhost
  become: false

- name: Backup
  when: not ansible_check_mode
  vars:
    folder: "{{ millrace_backup_dir }}/outgoing"
  block:
    # Ansible reads a file of another user into memory, whole. So the archive belongs to the user who logs in.
    - name: Who logs in
      ansible.builtin.command: id --user
      register: millrace_backup_user
      changed_when: false
      become: false

    - name: Copy, verify, pack
      ansible.builtin.shell: |
        set -eu
        rm -rf {{ folder | quote }}
        install -d -m 0711 {{ millrace_backup_dir | quote }} {{ folder | quote }}
        cd {{ folder | quote }}
        umask 077
        millrace backup --node {{ millrace_socket }} /var/lib/millrace copy
        tar -c --use-compress-program 'gzip -1' -f backup.tar.gz -C copy .
        chown {{ millrace_backup_user.stdout }} backup.tar.gz
      register: millrace_backup_made
      changed_when: true

    - name: Bring it to the controller
      ansible.builtin.fetch:
        src: "{{ folder }}/backup.tar.gz"
        dest: "{{ millrace_backup_to }}/{{ millrace_site_group }}/{{ now(utc=true, fmt='%Y-%m-%dT%H%M%SZ') }}.tar.gz"
        flat: true
      register: millrace_backup_fetched
      become: false

    - name: Archive
      ansible.builtin.debug:
        msg: "{{ millrace_backup_fetched.dest }}{{ millrace_backup_made.stdout | regex_replace('^copy', '') }}"
  always:
    - name: Free the space on the node
      ansible.builtin.file:
        path: "{{ folder }}"
        state: absent
