---
# In millrace_pki_dir, ca.key signs. While it is replaced, next/ or former/ has the other authority that is trusted.
millrace_pki_trusted: >-
  {{ ['/ca.crt', '/next/ca.crt', '/former/ca.crt'] | map('regex_replace', '^', millrace_pki_dir) | select('file') | list }}
# The step sign leaves this file. Until then, clients may know nothing but the CA in former/.
millrace_pki_signed_note: "{{ millrace_pki_dir }}/former/signed"
# Certificates are compared as base64 text without white space.
millrace_pki_signer_text: >-
  {{ lookup('ansible.builtin.file', millrace_pki_dir ~ '/ca.crt').split() | join if (millrace_pki_dir ~ '/ca.crt') is file else '' }}
millrace_pki_issuer: "{{ millrace_stored.issuer | default('') if millrace_has_tls else '' }}"
millrace_pki_is_held: "{{ millrace_pki_issuer not in millrace_pki_signer_text and millrace_pki_signed_note is not file }}"
millrace_pki_advice: >-
  Give all clients {{ millrace_pki_dir }}/trusted.crt, then run the playbook rotate_ca with -e millrace_pki_step=sign.
millrace_pki_names: >-
  {{ (millrace_pki_own_names + millrace_pki_aliases | map('lower') | map('regex_replace', '^([0-9.]+|.*:.*)$', 'IP:\1')
      | map('regex_replace', '^(?!IP:)', 'DNS:') | list) | unique | list }}
millrace_pki_own_names:
  - URI:spiffe://{{ millrace_domain }}/site/{{ millrace_site }}/node/{{ millrace_node_id }}
  - DNS:{{ inventory_hostname }}
  - IP:{{ (millrace_nodes | selectattr('name', 'eq', inventory_hostname) | first).host | lower }}
  - DNS:localhost
  - IP:127.0.0.1
millrace_pki_in_use: "{{ millrace_running.tls.serial is defined }}"
millrace_pki_serial: "{{ millrace_pki_placed.stdout | replace('serial=', '') }}"
