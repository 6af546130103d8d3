---
# Loads each site from its first node, reads everything back, and prints the rate, the latency and what each node needs.
#
#     ansible-playbook -i INVENTORY playbooks/loadtest.yml -e "millrace_loadgen_options='--duration 60 --retention 90d'"
- name: Load test
  hosts: millrace
  become: true
  gather_facts: false
  roles: [common]
  tasks:
    - name: Load
      ansible.builtin.include_role: {name: loadgen}
      when: millrace_is_first
