---
- name: The identities have a trust domain
  ansible.builtin.assert:
    that: millrace_domain is defined
    fail_msg: Set millrace_domain, such as example.org, or millrace_managed for a site with a CA of its own.
    quiet: true

- name: Check the CA of the node
  ansible.builtin.import_tasks: issuer.yml

# A new name would make the certificates of all clients invalid.
- name: A node with data keeps its identity
  ansible.builtin.assert:
    that: millrace_pki_names[0] == 'URI:' ~ millrace_stored.identity
    fail_msg: >-
      {{ inventory_hostname }} has the identity {{ millrace_stored.identity }}, but the inventory gives it
      {{ millrace_pki_names[0][4:] }}, which would lock its clients out. Set millrace_domain, millrace_site and
      millrace_node_id back.
    quiet: true
  when: millrace_has_tls and millrace_stored.identity | default('') != ''

- name: Authority
  ansible.builtin.import_tasks: authority.yml
  run_once: true  # noqa: run-once[task]

- name: Certificate
  ansible.builtin.include_tasks: node.yml
  when: millrace_has_tls and not millrace_blank and (millrace_pki_dir ~ '/trusted.crt') is file
