---
- name: Clients have a network to connect from
  ansible.builtin.assert:
    that: millrace_firewall_clients | length > 0 or has_own_rule or not (names | length > 0 or millrace_machine.admits_clients)
    fail_msg: >-
      millrace_firewall_clients is empty, so the firewall of {{ inventory_hostname }} would block
      {{ 'the clients ' ~ names | join(', ') if names else 'the clients that it admits now' }}. List their networks there,
      or 127.0.0.1 if all clients run on the nodes.
    quiet: true
  vars:
    # The clients udp and tcp have their networks in millrace_settings. mqtt and gateway run on the nodes.
    names: >-
      {{ millrace_clients | default([]) | selectattr('roles') | map(attribute='name')
         | difference(['udp', 'tcp', 'mqtt', 'gateway']) | sort }}
    has_own_rule: "{{ millrace_firewall_rules | select('search', '740[01]') | list | length > 0 }}"
