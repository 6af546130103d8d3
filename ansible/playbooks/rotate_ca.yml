---
# Replaces the authority in three steps, without restarting a node. Clients follow between the steps. Each may be run
# again.
#
#     -e millrace_pki_step=trust     a new authority is trusted too; then give all clients .pki/trusted.crt
#     -e millrace_pki_step=sign      it signs the certificates of all nodes; then renew those of clients
#     -e millrace_pki_step=retire    the former authority is not trusted any longer
- name: New authority
  hosts: millrace
  become: true
  gather_facts: false
  roles: [common]
  tasks:
    - name: The site goes on as a whole
      ansible.builtin.import_role: {name: common, tasks_from: together}

    - name: Step
      ansible.builtin.import_role: {name: pki, tasks_from: rotate}

    - name: Nodes
      ansible.builtin.import_role: {name: pki}

# A play of its own, so that the nodes have reloaded their certificates.
- name: Gateways, which read the CA certificates when they start
  hosts: millrace
  become: true
  gather_facts: false
  tasks:
    - name: Gateway
      ansible.builtin.include_role: {name: gateway, tasks_from: release}
      when: millrace_gateway | default({}) | length > 0 or millrace_uplinks | default([]) | length > 0

- name: Prometheus
  ansible.builtin.import_playbook: observe.yml
