---
millrace_gateway_is_wanted: >-
  {{ millrace_gateway | length > 0 or millrace_uplinks | length > 0 or millrace_monitoring | default(false) | bool }}
# A managed site stores the uplinks to its centers. Only the others are listed in gateway.yaml.
millrace_gateway_listed: >-
  {{ (millrace_uplinks | rejectattr('center', 'defined') if millrace_is_managed else millrace_uplinks)
     | reject('in', millrace_uplinks | selectattr('state', 'defined') | selectattr('state', 'eq', 'absent') | list) | list }}
millrace_gateway_token: "{{ millrace_site_dir }}/gateway.token"
millrace_gateway_all: >-
  {{ ({'log_level': 'info'} if millrace_is_managed else {'site': {'nodes': millrace_gateway_nodes}})
     | combine({'metrics': {'host': '::' if '[' in millrace_gateway_nodes | join else '0.0.0.0',
                            'port': millrace_gateway_metrics_port | int}}
               if millrace_gateway_metrics_port | int else {})
     | combine({'site': {'tls_ca': '/etc/millrace/tls/ca.crt', 'token_file': '/etc/millrace/gateway.token'}}
               if millrace_has_tls and not millrace_is_managed else {}, millrace_gateway, recursive=true)
     | combine({'opcua': millrace_gateway_opcua,
                'opcua_identity': millrace_gateway.opcua_identity
                                  | default({'cert': '/etc/millrace/opcua.der', 'key': '/etc/millrace/opcua.key'})}
               if millrace_gateway_opcua else {})
     | combine({'uplinks': millrace_gateway.uplinks | default([]) + millrace_gateway_uplinks | map(attribute='config') | list}
               if millrace_gateway_listed else {})
     | combine({'scrape': millrace_gateway_scrape} if millrace_gateway.scrape is defined else {}) }}
# The job millrace gets the nodes of the site, unless it lists its own targets.
millrace_gateway_scrape: >-
  {%- set jobs = [] -%}
  {%- for job in millrace_gateway.scrape -%}
  {%- set generated = {} -%}
  {%- if job.job | default('') == 'millrace' and job.targets is not defined -%}
  {%- set _ = generated.update(targets=[], labels={'site': millrace_site_label}) -%}
  {%- for node in millrace_nodes if not node.absent -%}
  {%- set _ = generated.targets.append({'address': ('[%s]:7401' if ':' in node.host else '%s:7401') % node.host,
                                        'labels': {'node': node.name}}) -%}
  {%- endfor -%}
  {%- if millrace_has_tls -%}
  {%- set _ = generated.update(tls_ca='/etc/millrace/tls/ca.crt', token_file='/etc/millrace/gateway.token') -%}
  {%- endif -%}
  {%- endif -%}
  {%- set _ = jobs.append(generated | combine(job, recursive=true)) -%}
  {%- endfor -%}
  {{ jobs }}
# The section opcua, with a file in place of each password.
millrace_gateway_opcua: >-
  {%- set all = [] -%}
  {%- for server in millrace_gateway.opcua | default([], true) -%}
  {%- set _ = all.append(server | dict2items | rejectattr('key', 'eq', 'password') | items2dict
                         | combine({'password_file': '/etc/millrace/opcua-' ~ server.name ~ '.password'}
                                   if server.password is defined else {})) -%}
  {%- endfor -%}
  {{ all }}
# The gateway takes 16 addresses, and learns the others from the site.
millrace_gateway_nodes: >-
  {{ (millrace_nodes | rejectattr('absent') | map(attribute='host') | map('regex_replace', '^(.*:.*)$', '[\1]')
      | map('regex_replace', '$', ':7400') | list)[:16] }}
# For each uplink: its keys in gateway.yaml, and its secret, which is either given or in a file of the controller.
# Sites that are not managed share one CA, so the site's own ca.crt verifies such a center. `ca` is that of a managed one.
millrace_gateway_uplinks: >-
  {%- set all = [] -%}
  {%- for uplink in millrace_gateway_listed -%}
  {%- set token_file = '/etc/millrace/uplink-' ~ uplink.name ~ '.token' -%}
  {%- set one = {'name': uplink.name, 'config': {'token_file': token_file} if uplink.token is defined else {},
                 'token': uplink.token | default(''), 'source': '', 'ca': ''} -%}
  {%- if uplink.center is defined -%}
  {%- set hosts = groups[uplink.center] | map('extract', hostvars) | list -%}
  {%- set addresses = [] -%}
  {%- for host in hosts if host.millrace_state | default('') != 'absent' and not host.millrace_arbiter | default(false) | bool -%}
  {%- set address = host.millrace_address | default(host.ansible_host | default(host.inventory_hostname)) -%}
  {%- set _ = addresses.append(('[%s]:7400' if ':' in address else '%s:7400') % address) -%}
  {%- endfor -%}
  {%- set _ = one.config.update(to=addresses[:16], tag='site=' ~ millrace_site_label) -%}
  {%- if hosts[0].millrace_tls_mode | default('demand') != 'none' -%}
  {%- set _ = one.config.update(tls_ca='/etc/millrace/tls/ca.crt', token_file=token_file) -%}
  {%- set _ = one.update(source=millrace_pki_dir ~ '/' ~ uplink.center ~ '/uplink-' ~ millrace_site_label ~ '.token') -%}
  {%- endif -%}
  {%- if (millrace_pki_dir ~ '/' ~ uplink.center ~ '/site.key') is file -%}
  {%- set _ = one.config.update(tls_ca='/etc/millrace/uplink-' ~ uplink.name ~ '.crt') -%}
  {%- set _ = one.update(ca=millrace_pki_dir ~ '/' ~ uplink.center ~ '/ca.crt') -%}
  {%- endif -%}
  {%- endif -%}
  {%- set _ = one.config.update(uplink | dict2items | rejectattr('key', 'in', ['center', 'token', 'state']) | items2dict) -%}
  {%- set _ = all.append(one) -%}
  {%- endfor -%}
  {{ all }}
# The beginning of a script: $now describes what the gateway would start with, and the file $saved what it runs with.
millrace_gateway_state: |
  set -e
  saved=/var/cache/millrace/gateway.started
  program="{{ millrace_site }} $(dpkg-query --show millrace-gateway)"
  now="$program $(cd /etc/millrace; sha256sum gateway.yaml gateway.token tls/ca.crt $(ls opcua* uplink-*.crt 2>/dev/null) 2>&1 || true)"
