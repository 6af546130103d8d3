---
# Gives every node a new key and certificate, without a restart. The playbook site does that for those that end soon.
# The nodes of a managed site make their own certificates, which do not expire, so it leaves them as they are.
- name: New certificates
  hosts: millrace
  become: true
  gather_facts: false
  roles:
    - role: pki
      vars:
        millrace_pki_renew: true
