---
# As for the node, an upgrade does not rewrite the configuration.
- name: See whether the gateway is enabled
  ansible.builtin.stat:
    path: /etc/systemd/system/multi-user.target.wants/millrace-gateway.service
    get_checksum: false
  register: millrace_gateway_enabled

- name: Follow the node
  when: millrace_gateway_enabled.stat.exists
  block:
    - name: Install the gateway
      ansible.builtin.include_role:
        name: install
      vars:
        millrace_install_package: millrace-gateway
        millrace_install_version: "{{ millrace_installed }}"

    - name: Start the gateway
      ansible.builtin.import_tasks: start.yml
