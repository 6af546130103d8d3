---
# The databases and policies that other sites of the inventory send to.
millrace_databases_targets: >-
  {{ millrace_access_centers[millrace_site_group] | default([]) | map(attribute='targets') | flatten | unique | list }}
# The stored settings that apply to a database when it is created.
millrace_databases_settings: >-
  {{ dict((millrace_stored_settings | default({})).items() | selectattr('0', 'match', 'databases([.]|$)')) }}
