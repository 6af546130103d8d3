---
- name: The center has issued the token of each uplink
  ansible.builtin.assert:
    that: item.source is file
    fail_msg: >-
      Uplink {{ item.name }} has no token yet: {{ item.source }} is missing. Run the playbook site for its center, with
      --tags clients, and then for this site again.
    quiet: true
  loop: "{{ millrace_gateway_uplinks | selectattr('source') | list }}"
  loop_control:
    label: "{{ item.name }}"
  when: not ansible_check_mode

# The gateway reads a token for each connection, so a new one needs no restart.
- name: Tokens of the uplinks
  ansible.builtin.copy:
    content: "{{ lookup('ansible.builtin.file', item.source) if item.source else item.token }}\n"
    dest: /etc/millrace/uplink-{{ item.name }}.token
    owner: root
    group: millrace-gateway
    mode: "0640"
  loop: "{{ millrace_gateway_uplinks }}"
  when: item.source is file or item.token | string | length > 0
  no_log: true
  diff: false

- name: CAs of managed centers
  ansible.builtin.copy:
    src: "{{ item.ca }}"
    dest: /etc/millrace/uplink-{{ item.name }}.crt
    owner: root
    group: root
    mode: "0644"
  loop: "{{ millrace_gateway_uplinks | selectattr('ca') | list }}"
  loop_control:
    label: "{{ item.name }}"
