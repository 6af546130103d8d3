---
millrace_observe_pki: "{{ millrace_pki_dir | default(inventory_dir ~ '/.pki') }}"
millrace_observe_sites: >-
  {{ groups | dict2items | selectattr('key', 'match', 'site_') | selectattr('value') | map(attribute='key') | sort }}
# The role access makes a token at each site that speaks TLS.
millrace_observe_secure: >-
  {%- set sites = [] -%}
  {%- for site in millrace_observe_sites if (millrace_observe_pki ~ '/' ~ site ~ '/prometheus.token') is file
      and hostvars[groups[site][0]].millrace_tls_mode | default('') != 'none' -%}
  {%- set _ = sites.append(site) -%}
  {%- endfor -%}
  {{ sites }}
# A managed site has a CA of its own.
millrace_observe_managed: >-
  {%- set sites = [] -%}
  {%- for site in millrace_observe_secure if (millrace_observe_pki ~ '/' ~ site ~ '/site.key') is file -%}
  {%- set _ = sites.append(site) -%}
  {%- endfor -%}
  {{ sites }}
