---
millrace_site_group: "{{ group_names | select('match', '^site_') | first | default('') }}"
millrace_site: "{{ millrace_site_group | regex_replace('^site_', '') | replace('_', '-') }}"
millrace_packages: "{{ playbook_dir }}/../../build/packages"
millrace_pki_dir: "{{ inventory_dir }}/.pki"
millrace_managed: false
millrace_tls_mode: demand
millrace_state: present
millrace_arbiter: false
millrace_own_variables: []
