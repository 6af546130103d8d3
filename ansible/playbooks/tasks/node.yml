---
# Parameter: node_goes_back. Never fails, so that other sites go on; rolling_outcome says what became of the node.
- name: Node
  block:
    - name: The site can spare this node
      millrace_info:
        whole_within: "{{ millrace_cluster_timeout | default(120) }}"
      register: rolling_gate

    - name: The host answers
      ansible.builtin.assert:
        that: rolling_gate is reachable
        quiet: true

    # The restart ends it. If it fails, the node still hands over when it stops.
    - name: Let other nodes lead
      ansible.builtin.command: millrace node drain
      changed_when: true
      failed_when: false
      when: rolling_mates | length > 1

    - name: Change to the release
      ansible.builtin.include_tasks: change.yml
      vars:
        change_to: "{{ rolling_from if node_goes_back else rolling_to }}"

    - name: Done
      ansible.builtin.set_fact:
        rolling_outcome: "{{ 'back' if node_goes_back else 'done' }}"
  rescue:
    - name: Not done
      ansible.builtin.set_fact:
        rolling_outcome: "{{ 'lost' if rolling_gate.node is defined else 'done' if node_goes_back else 'held' }}"

    - name: Back
      ansible.builtin.include_tasks: back.yml
      when: rolling_outcome == 'lost'
