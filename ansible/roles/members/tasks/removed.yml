---
- name: On the removed host
  # The machine may have been given to another site since.
  when:
    - inventory_hostname in millrace_plan.retired or inventory_hostname not in millrace_mates + millrace_plan.members
    - millrace_state == 'absent' and millrace_stored.site | default('') == millrace_plan.cluster
    - millrace_stored.node_id == millrace_node_id | int
  block:
    - name: Stop and disable the node
      ansible.builtin.systemd:
        name: millraced
        enabled: false
        state: stopped

    - name: Stop its backups
      ansible.builtin.command:  # noqa: command-instead-of-module
        cmd: systemctl disable --now millrace-backup.timer
        removes: /etc/systemd/system/timers.target.wants/millrace-backup.timer

    - name: Stop its gateway
      ansible.builtin.import_tasks: ../../gateway/tasks/stop.yml
      vars:
        stops_any: "{{ millrace_is_managed }}"

    - name: Erase its data
      millrace_restore:
        step: discard
        backup_dir: "{{ millrace_backup_dir | default('/var/backups/millrace') }}"
      when: millrace_remove_erase | bool and inventory_hostname in millrace_plan.retired

- name: Put their certificates on the deny list
  ansible.builtin.lineinfile:
    path: "{{ millrace_site_dir }}/deny"
    line: "{{ lookup('ansible.builtin.file', serial_file) }}"
    create: true
    mode: "0600"
  loop: "{{ millrace_nodes | selectattr('name', 'in', millrace_plan.retired) | map(attribute='id') | list }}"
  vars:
    serial_file: "{{ millrace_site_dir }}/node-{{ item }}.serial"
  delegate_to: localhost
  become: false
  when: millrace_is_first and serial_file is file

- name: The other nodes reject them
  ansible.builtin.include_role: {name: pki, tasks_from: deny, rolespec_validate: false}
  when: millrace_has_tls and not millrace_is_managed and inventory_hostname in millrace_mates and not millrace_blank
