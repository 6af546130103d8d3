---
# Brings a verified backup of each site to the controller, from the node that leads least. The sites take writes
# meanwhile.
- name: Backup
  hosts: millrace
  become: true
  gather_facts: false
  roles: [common]
  vars:
    fit: "{{ millrace_looks | map(attribute='node') | selectattr('caught_up', 'true') | sort(attribute='leads,server') }}"
  tasks:
    - name: A node has all that the site has
      ansible.builtin.assert:
        that: fit | length > 0
        fail_msg: No node of site {{ millrace_site }} runs 0.2.0 or later, and has all that the others have.
        quiet: true

    - name: Copy
      ansible.builtin.include_role: {name: backup, tasks_from: fetch}
      when: fit[0].server == millrace_node_id | int
