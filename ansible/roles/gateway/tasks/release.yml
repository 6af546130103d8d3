---
# As for the node, an upgrade does not rewrite the configuration.
- name: See whether the gateway is enabled
  ansible.builtin.stat:
    path: /etc/systemd/system/multi-user.target.wants/millrace-gateway.service
    get_checksum: false
  register: millrace_gateway_enabled

- name: Follow the node
  when: millrace_gateway_enabled.stat.exists and millrace_gateway_supported
  block:
    - name: Install the gateway
      ansible.builtin.include_role:
        name: install
      vars:
        millrace_install_package: millrace-gateway
        millrace_install_version: "{{ millrace_installed }}"

    - name: Remove the section metrics, which an older gateway rejects
      ansible.builtin.replace:
        path: /etc/millrace/gateway.yaml
        regexp: '^metrics:.*\n(?: .*\n)*'
      when: millrace_installed is version('0.7', '<')

    - name: Remove the sections for OPC UA, which an older gateway rejects
      ansible.builtin.replace:
        path: /etc/millrace/gateway.yaml
        regexp: '^opcua(?:_identity)?:.*\n(?:[ -].*\n)*'
      when: millrace_installed is version('0.8', '<')

    # Of the values that an older gateway knows, this is the one that erases nothing at the center.
    - name: Stop forwarding deletes, since an older gateway cannot leave out pruning
      ansible.builtin.replace:
        path: /etc/millrace/gateway.yaml
        regexp: '(?<=deletes: )forward-except-pruning$'
        replace: ignore
      when: millrace_installed is version('0.7', '<')

    - name: Start the gateway
      ansible.builtin.import_tasks: start.yml

- name: Stop it, since the release has no gateway
  ansible.builtin.import_tasks: stop.yml
  when: not millrace_gateway_supported
