---
- name: Install the gateway
  ansible.builtin.include_role:
    name: install
  vars:
    millrace_install_package: millrace-gateway
    millrace_install_version: "{{ millrace_installed }}"
  when: not millrace_is_managed  # The role managed has done that.

- name: Set it up
  # In check mode, neither the package's group nor the token may exist yet.
  when: not ansible_check_mode or 'millrace-gateway' in millrace_common_look.packages
  block:
    - name: Token of the gateway
      ansible.builtin.copy:
        src: "{{ millrace_gateway_token }}"
        dest: /etc/millrace/gateway.token
        owner: root
        group: millrace-gateway
        mode: "0640"
      diff: false
      when: millrace_has_tls and not millrace_is_managed and (millrace_gateway_token is file or not ansible_check_mode)

    - name: Credentials of the uplinks
      ansible.builtin.include_tasks: uplinks.yml
      when: millrace_gateway_listed | length > 0

    - name: Credentials for OPC UA servers
      ansible.builtin.include_tasks: opcua.yml
      when: millrace_gateway_opcua | length > 0

    - name: Configuration of the gateway
      millrace_copy:
        content: "{{ lookup('ansible.builtin.template', 'gateway.yaml.j2') }}"
        dest: /etc/millrace/gateway.yaml
        owner: root
        group: root
        mode: "0644"
        validate: millrace-gateway --config %s --check
      when: >-
        not millrace_is_managed or '/etc/millrace/gateway.yaml' not in millrace_machine.edited
        or millrace_gateway | length > 0 or millrace_gateway_listed | length > 0 or millrace_gateway_metrics_port | int > 0

    - name: Start the gateway
      ansible.builtin.import_tasks: start.yml
