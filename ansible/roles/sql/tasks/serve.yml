---
- name: The system and the names allow it
  ansible.builtin.assert:
    that:
      - millrace_machine.system in millrace_sql_versions
      - millrace_sql_databases | reject('match', '(?a)(?!pg_|pg$|postgres$|template[01]$)\w[\w.-]{0,47}$') | list == []
    fail_msg: >-
      millrace_sql_databases needs one of {{ millrace_sql_versions | join(', ') }}, and names of
      up to 48 letters, digits, dots, hyphens and underscores that PostgreSQL does not reserve.
    quiet: true

- name: Install the extension and PostgreSQL
  ansible.builtin.include_role:
    name: install
  vars:
    millrace_install_package: "postgresql-{{ millrace_sql_versions[millrace_machine.system] }}-millrace"

- name: Set it up
  when: not ansible_check_mode
  block:
    - name: Folder of the server's settings
      ansible.builtin.file:
        path: /etc/millrace-sql
        state: directory
        owner: root
        group: root
        mode: "0755"

    - name: Note that the role manages the server
      ansible.builtin.copy:
        content: ""
        dest: /etc/millrace-sql/ansible
        owner: root
        group: root
        mode: "0644"

    # All hosts of a site share them, so a BI tool can change to another host.
    - name: Passwords of the read-only roles
      ansible.builtin.copy:
        content: "{{ lookup('ansible.builtin.password', file, length=32, chars=['ascii_letters', 'digits']) }}\n"
        dest: "/etc/millrace-sql/{{ item }}.password"
        owner: root
        group: root
        mode: "0600"
      vars:
        file: "{{ millrace_site_dir }}/sql-{{ item }}.password"
      loop: "{{ millrace_sql_databases }}"
      no_log: true
      diff: false

    - name: Databases of the site
      ansible.builtin.command: millrace db list --json --node {{ millrace_socket }}
      register: millrace_sql_listed
      changed_when: false

    - name: Create those that are missing
      ansible.builtin.command: millrace db create {{ item }} --if-not-exists --node {{ millrace_socket }}
      loop: "{{ millrace_sql_databases | difference(millrace_sql_listed.stdout | from_json | map(attribute='name')) }}"
      changed_when: true

    - name: Serve them
      ansible.builtin.command: >-
        millrace sql serve --db {{ item }} --listen {{ millrace_sql_listen | quote }} --port {{ millrace_sql_port }}
        --node {{ millrace_socket }} --tls-ca={{ '/etc/millrace/tls/ca.crt' if millrace_has_tls else '' }}
      loop: "{{ millrace_sql_databases }}"
      register: millrace_sql_served
      changed_when: "'Changed: ' in millrace_sql_served.stdout"

    - name: Keep the server's certificate on the controller
      ansible.builtin.fetch:
        src: /etc/millrace-sql/server.crt
        dest: "{{ millrace_site_dir }}/sql-{{ inventory_hostname }}.crt"
        flat: true
