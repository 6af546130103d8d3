---
- name: Check the CA of the node
  ansible.builtin.import_tasks: issuer.yml

- name: Clients trust the CA that will sign
  ansible.builtin.assert:
    that: not millrace_pki_is_held
    fail_msg: >-
      The clients of {{ inventory_hostname }} may not trust the new CA yet. Run the playbook rotate_ca with
      -e millrace_pki_step=trust. {{ millrace_pki_advice }}
    quiet: true
  # A replacement for a dead machine has no alternative, and the other nodes keep their certificates.
  when: millrace_preflight_restores | default(false)

- name: Check the key of the CA
  ansible.builtin.import_tasks: signer.yml
  vars:
    folder: "{{ millrace_pki_dir }}"
  when: millrace_has_tls and not millrace_is_managed and (millrace_pki_dir ~ '/ca.crt') is file
