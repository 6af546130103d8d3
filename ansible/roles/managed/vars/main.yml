---
millrace_managed_settings: >-
  {{ {} | combine({'backup.every': millrace_backup_every, 'backup.keep': millrace_backup_keep | default(2) | int,
                   'backup.to': millrace_backup_scheduled_dir} if millrace_backup_every is defined else {},
                  {'tls.names': millrace_pki_aliases} if millrace_pki_aliases | default([]) else {},
                  {'tls.browser_names': millrace_browser_names} if millrace_browser_names else {},
                  {'tls.server_cert': millrace_server_certificates | sort} if millrace_server_certificates else {}) }}
# The arguments of millrace_uplink for each uplink of the site that names a center, but with the file of its token.
millrace_managed_uplinks: >-
  {%- set all = {} -%}
  {%- for uplink in millrace_mates | map('extract', hostvars) | map(attribute='millrace_uplinks', default=[]) | flatten
      if uplink.center is defined -%}
  {%- set folder = millrace_pki_dir ~ '/' ~ uplink.center -%}
  {%- set hosts = groups[uplink.center] | map('extract', hostvars) | list -%}
  {%- set addresses = [] -%}
  {%- for host in hosts if host.millrace_state | default('') != 'absent' and not host.millrace_arbiter | default(false) | bool -%}
  {%- set address = host.millrace_address | default(host.ansible_host | default(host.inventory_hostname)) -%}
  {%- set _ = addresses.append(('[%s]:7400' if ':' in address else '%s:7400') % address) -%}
  {%- endfor -%}
  {%- set is_managed = (folder ~ '/site.key') is file -%}
  {%- set ca = folder ~ '/ca.crt' if is_managed else millrace_pki_dir ~ '/trusted.crt' -%}
  {%- set center = {} -%}
  {%- if ca is file -%}
  {%- set name = hosts[0].millrace_site | default(uplink.center[5:] | replace('_', '-')) -%}
  {%- set _ = center.update(
        to=[uplink.to | default(addresses[:16])] | flatten | join(','), tag='site=' ~ millrace_site_label,
        ca=lookup('ansible.builtin.file', ca) ~ '\n',
        center=lookup('ansible.builtin.file', folder ~ '/identity') if is_managed
               else 'spiffe://' ~ hosts[0].millrace_domain | default('') ~ '/site/' ~ name) -%}
  {%- endif -%}
  {%- set _ = all.update({uplink.name: {
        'name': uplink.name, 'state': uplink.state | default('present'), 'center': center,
        'token_file': folder ~ '/uplink-' ~ millrace_site_label ~ '.token',
        'settings': dict(uplink.items() | rejectattr('0', 'in', ['name', 'center', 'to', 'state']))}}) -%}
  {%- endfor -%}
  {{ all.values() | list }}
