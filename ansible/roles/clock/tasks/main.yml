---
- name: Time servers, and the other nodes
  millrace_copy:
    content: "{{ lookup('ansible.builtin.template', 'chrony.conf.j2') }}"
    dest: /etc/chrony/chrony.conf
    owner: root
    group: root
    mode: "0644"
  notify: Restart chrony
  when: not millrace_blank

- name: Start chrony
  ansible.builtin.systemd:
    name: chrony
    enabled: true
    state: started
  when:
    - not millrace_machine.container
    - not millrace_blank and 'chrony.service' not in millrace_units.running
