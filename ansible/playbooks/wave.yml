---
- name: One node of each site
  hosts: "rolling_wave_{{ wave | default(1) }}"
  become: true
  gather_facts: false
  ignore_unreachable: true
  tasks:
    - name: Next node
      ansible.builtin.include_tasks: tasks/node.yml
      vars:
        node_goes_back: false
      when: rolling_failures | length == 0
