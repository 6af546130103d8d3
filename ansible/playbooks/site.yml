---
# From bare machines to sites that run. It may be run again at any time: it changes what differs from the inventory.
# While a host is down, it does on the others what needs no restart.
# --tags takes a part of it: machine, node, databases, clients, gateway, stored, sql, observe.
# A playbook that ends with this one can narrow it with site_hosts.
- name: Machines and nodes
  hosts: "{{ site_hosts | default('millrace') }}"
  become: true
  gather_facts: false
  force_handlers: true
  vars:
    millrace_common_excuses_down: true
    millrace_cluster_excuses_copies: "{{ millrace_plan.is_moving }}"  # The next play waits for them.
    millrace_cluster_awaits_map: "{{ not millrace_is_managed and not millrace_plan.has_map }}"
  pre_tasks:
    - name: Check before anything changes
      ansible.builtin.import_tasks: tasks/checks.yml
  roles:
    - {role: disk, tags: machine}
    - {role: install, tags: machine}
    - {role: clock, tags: machine}
    - {role: tuning, tags: machine}
    - {role: firewall, tags: machine}
    - {role: backup, tags: machine}
    - {role: pki, tags: node}
    - {role: config, tags: node}
    - {role: service, tags: node, when: not millrace_is_joining}
    - {role: managed, tags: [node, gateway]}
    - {role: cluster, tags: node, when: not millrace_is_joining}
    # It precedes all that lets somebody write: tokens, gateways, restarts with new MQTT settings, and stored settings.
    - {role: databases, tags: [databases, node, clients, gateway, stored]}
    - {role: access, tags: clients}

- name: Members and gateways
  hosts: "{{ site_hosts | default('millrace') }}"
  become: true
  gather_facts: false
  force_handlers: true
  tags: node
  vars:
    millrace_common_excuses_down: true
    millrace_common_removes: true
  roles:
    - members
    - {role: gateway, tags: gateway}

- name: Nodes that need a restart for it
  ansible.builtin.import_playbook: rolling.yml
  tags: node
  vars:
    rolling_for: changes

# It follows the restarts, since a change is checked against the files that the nodes run with.
- name: Stored settings and documents
  hosts: "{{ site_hosts | default('millrace') }}"
  become: true
  gather_facts: false
  tags: stored
  roles:
    - {role: stored, when: "inventory_hostname == millrace_plan.first | default('')"}
  tasks:
    - name: Backups, monitoring and uplinks of a managed site
      ansible.builtin.include_role:
        name: managed
        tasks_from: services
        apply: {tags: stored}
      when: inventory_hostname == millrace_plan.first | default('') and millrace_plan.is_managed

# It follows the restarts too, since it connects to the nodes with their new TLS settings.
- name: Servers for BI tools
  hosts: "{{ site_hosts | default('millrace') }}"
  become: true
  gather_facts: false
  tags: sql
  vars:
    millrace_common_excuses_down: true
  tasks:
    # An inventory without the variable costs no connection to a host.
    - name: Set it up, or stop it
      ansible.builtin.include_role:
        name: sql
        apply: {tags: sql}
      when: millrace_sql_databases is defined

- name: Prometheus
  ansible.builtin.import_playbook: observe.yml
  tags: observe

# This comes last, since a refused token or retention must not keep a site from getting its nodes and gateways.
- name: Tokens and databases
  hosts: "{{ site_hosts | default('millrace') }}"
  gather_facts: false
  tags: always
  tasks:
    - name: Report those that a site refuses
      ansible.builtin.import_tasks: tasks/tokens.yml
