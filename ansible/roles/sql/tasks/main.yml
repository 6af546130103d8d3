---
- name: SQL
  when: millrace_state | default('') != 'absent' and not millrace_blank
  block:
    - name: Serve the databases
      ansible.builtin.include_tasks: serve.yml
      when: millrace_sql_databases | length > 0

    # The file tells the role's server from one that was set up by hand.
    - name: Stop serving
      ansible.builtin.shell:
        cmd: millrace sql stop && rm /etc/millrace-sql/ansible
        removes: /etc/millrace-sql/ansible
      when: millrace_sql_databases | length == 0
