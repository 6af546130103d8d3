---
# In millrace_pki_dir, ca.key signs. While it is replaced, next/ or former/ has the other authority that is trusted.
millrace_pki_trusted: >-
  {{ ['/ca.crt', '/next/ca.crt', '/former/ca.crt'] | map('regex_replace', '^', millrace_pki_dir) | select('file') | list }}
millrace_pki_names:
  - URI:spiffe://{{ millrace_domain }}/site/{{ millrace_site }}/node/{{ millrace_node_id }}
  - DNS:{{ inventory_hostname }}
  - IP:{{ (millrace_nodes | selectattr('name', 'eq', inventory_hostname) | first).host | lower }}
  - DNS:localhost
  - IP:127.0.0.1
millrace_pki_in_use: "{{ millrace_running.tls.serial is defined }}"
millrace_pki_serial: "{{ millrace_pki_placed.stdout | replace('serial=', '') }}"
