---
# Replaces CAs, without restarting a node.
#
# Without a step, each managed site gets a new CA, which its old one signs. The CA of all other sites is replaced in three
# steps, and clients follow between them. Each may be run again.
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
    - name: Managed sites
      ansible.builtin.include_role: {name: managed, tasks_from: rotate}
      when: millrace_is_managed and millrace_pki_step is not defined

    - name: The site goes on as a whole
      ansible.builtin.import_role: {name: common, tasks_from: together}
      when: not millrace_is_managed

    - name: Step
      ansible.builtin.include_role: {name: pki, tasks_from: rotate}
      when: not millrace_is_managed

    - name: Nodes
      ansible.builtin.import_role: {name: pki}

    - name: Uplinks from managed sites to the others
      ansible.builtin.include_role: {name: managed, tasks_from: uplinks, rolespec_validate: false}
      when: millrace_is_managed and millrace_pki_step is defined

# A play of its own, so that the nodes have reloaded their certificates.
- name: Gateways, which read the CA certificates when they start
  hosts: millrace
  become: true
  gather_facts: false
  tasks:
    - name: Gateway
      ansible.builtin.include_role: {name: gateway, tasks_from: release}
      when:
        - not millrace_plan.is_managed
        - millrace_gateway | default({}) | length > 0 or millrace_uplinks | default([]) | length > 0

- name: Prometheus
  ansible.builtin.import_playbook: observe.yml
