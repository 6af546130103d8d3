---
- name: Passwords of the OPC UA servers
  ansible.builtin.copy:
    content: "{{ item.password }}\n"
    dest: /etc/millrace/opcua-{{ item.name }}.password
    owner: root
    group: millrace-gateway
    mode: "0640"
  loop: "{{ millrace_gateway.opcua | selectattr('password', 'defined') | list }}"
  no_log: true
  diff: false

# Someone has to trust each new certificate on each server. So all hosts of a site share one, the controller keeps it,
# and one that a host already has is preferred to a new one.
- name: Identity for OPC UA servers
  when:
    - millrace_gateway.opcua_identity is not defined
    - millrace_gateway.opcua | selectattr('server_sha256', 'defined') | list | length > 0
    - not ansible_check_mode or (millrace_site_dir ~ '/opcua.der') is file
  block:
    - name: Folder of the site on the controller
      ansible.builtin.file:
        path: "{{ millrace_site_dir }}"
        state: directory
        mode: "0700"
      delegate_to: localhost
      become: false

    # The hosts of a site take turns, so that both files come from the same one.
    - &fetch
      name: Take a turn
      ansible.builtin.include_tasks: identity.yml
      loop: ["{{ millrace_turn }}"]
      loop_control:
        loop_var: turn
      when: (millrace_site_dir ~ '/opcua.der') is not file

    - name: Make an identity
      ansible.builtin.shell: |
        set -e
        config=$(mktemp /etc/millrace/identity.XXXXXX)
        trap 'rm "$config"' EXIT
        echo 'log_level: info' >"$config"
        millrace-gateway --config "$config" identity
      when: (millrace_site_dir ~ '/opcua.der') is not file
      changed_when: true

    - *fetch

    - name: Protect its key on the controller
      ansible.builtin.file:
        path: "{{ millrace_site_dir }}/opcua.key"
        mode: "0600"
      delegate_to: localhost
      become: false

    - name: Certificate and key for OPC UA servers
      ansible.builtin.copy:
        src: "{{ millrace_site_dir }}/{{ item }}"
        dest: /etc/millrace/{{ item }}
        owner: root
        group: millrace-gateway
        mode: "{{ '0640' if item == 'opcua.key' else '0644' }}"
      loop: [opcua.key, opcua.der]
      diff: false
