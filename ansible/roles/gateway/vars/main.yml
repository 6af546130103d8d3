---
millrace_gateway_supported: "{{ (millrace_installed or millrace_version) is version('0.6', '>=') }}"
millrace_gateway_token: "{{ millrace_site_dir }}/gateway.token"
millrace_gateway_all: >-
  {{ {'site': {'nodes': millrace_gateway_nodes}}
     | combine({'site': {'tls_ca': '/etc/millrace/tls/ca.crt', 'token_file': '/etc/millrace/gateway.token'}}
               if millrace_has_tls else {}, millrace_gateway, recursive=true) }}
# The gateway takes 16 addresses, and learns the others from the site.
millrace_gateway_nodes: >-
  {{ (millrace_nodes | rejectattr('absent') | map(attribute='host') | map('regex_replace', '^(.*:.*)$', '[\1]')
      | map('regex_replace', '$', ':7400') | list)[:16] }}
