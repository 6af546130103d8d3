---
# The center: a site like any other, to which the uplinks of other sites send their rows.
millrace:
  children:
    site_office:
      hosts:
        office-1: {ansible_host: 192.0.2.21, millrace_node_id: 1}
        office-2: {ansible_host: 192.0.2.22, millrace_node_id: 2}
        office-3: {ansible_host: 192.0.2.23, millrace_node_id: 3}
      vars:
        millrace_databases:
          - {name: fleet, retention: 3650d}
