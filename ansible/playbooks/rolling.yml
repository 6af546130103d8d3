---
# One node of each site at a time, for other playbooks. rolling_for says what for:
#
#   upgrade, rollback   nodes that do not run millrace_version
#   restart             all nodes
#   changes             nodes that were noted for a restart
#
# A node is touched only while its site is whole. One that does not get ready goes back to the release and the
# configuration that it ran with. The nodes before it go back to that release too. Other sites go on. The run fails in
# the end, and says what became of each site.
- name: Look at all nodes before the first is touched
  hosts: "{{ site_hosts | default('millrace') }}"
  become: true
  gather_facts: false
  roles: [common]
  vars:
    is_noted: "{{ millrace_looks | selectattr('machine.restart_noted') | list | length > 0 }}"
  tasks:
    - name: Plan
      ansible.builtin.include_tasks: tasks/plan.yml
      when:
        - rolling_for != 'changes' or is_noted and not millrace_plan.down
        - not millrace_is_joining or millrace_plan.is_new

    - name: Postpone the restarts
      ansible.builtin.debug:
        msg: No node of site {{ millrace_site }} restarts until {{ millrace_plan.down | join(', ') }} can be reached.
      when: rolling_for == 'changes' and millrace_is_first and is_noted and millrace_plan.down | length > 0

# Each batch is a wave: the next node of every site.
- name: One node of each site
  hosts: "{{ waves | flatten or '!all' }}"
  serial: "{{ waves | map('length') | list or [1] }}"
  become: true
  gather_facts: false
  ignore_unreachable: true
  vars: &waves
    waves: "{{ groups | select('match', 'rolling_wave_') | sort | map('extract', groups) | list }}"
  tasks:
    - name: Next node
      ansible.builtin.include_tasks: tasks/node.yml
      vars:
        node_goes_back: false
      when: rolling_failures | length == 0

- name: Sites that failed go back as a whole
  hosts: "{{ waves | flatten or '!all' }}"
  serial: "{{ waves | map('length') | list or [1] }}"
  become: true
  gather_facts: false
  ignore_unreachable: true
  vars: *waves
  tasks:
    - name: Back
      ansible.builtin.include_tasks: tasks/node.yml
      vars:
        node_goes_back: true
      when:
        - rolling_outcome == 'done' and rolling_from != rolling_to
        - rolling_failures == ['back']

    # Else the next power cut would start them with what has just failed.
    - name: Configuration that the untouched nodes run with
      ansible.builtin.shell:
        cmd: mv /etc/millrace/millraced.yaml.former /etc/millrace/millraced.yaml && rm /run/millrace/restart
        removes: /run/millrace/restart
      when: rolling_outcome == '' and rolling_failures | intersect(['back', 'lost']) | length > 0

- name: Outcome
  hosts: "{{ site_hosts | default('millrace') }}"
  gather_facts: false
  tasks:
    - name: What became of the site
      ansible.builtin.assert:
        that: rolling_failures | length == 0
        success_msg: "Site {{ rolling_site }} runs {{ rolling_to }}."
        fail_msg: "Site {{ rolling_site }}: {{ rolling_story }}"
      when: rolling_mates is defined and inventory_hostname == rolling_mates | first and not ansible_check_mode

- name: Gateways follow their nodes
  hosts: "{{ 'millrace' if rolling_for | default('') in ['upgrade', 'rollback'] else '!all' }}"
  become: true
  gather_facts: false
  tasks:
    - name: Gateway
      ansible.builtin.include_role: {name: gateway, tasks_from: release}
      when:
        - millrace_gateway | default({}) | length > 0 or millrace_uplinks | default([]) | length > 0 or millrace_plan.is_managed
        - rolling_mates is defined and rolling_failures | length == 0
