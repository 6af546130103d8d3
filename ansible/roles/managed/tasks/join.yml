---
# Parameter: join_kind, as for the module.
- name: Invite the node
  millrace_member:
    step: invite
    folder: "{{ millrace_site_dir }}"
    node_id: "{{ millrace_node_id }}"
    kind: "{{ join_kind }}"
  delegate_to: "{{ millrace_plan.first }}"
  register: millrace_managed_invited
  # A site with a new leader does not know at once that the replaced node is down.
  until: millrace_managed_invited is succeeded
  retries: 3
  delay: 5

- name: Join the site
  millrace_member:
    step: join
    folder: "{{ millrace_site_dir }}"
    host: "{{ millrace_own_address }}"
    secret: "{{ lookup('ansible.builtin.file', millrace_site_dir ~ '/invitation') }}"
