---
# A site is a group named site_NAME. Its nodes have consecutive ids from 1 on, which stay with the place in the site:
# a machine that replaces a dead one gets the id of the dead one. To add a node, list it with the next id. To remove
# one, give it `millrace_state: absent`.
millrace:
  children:
    site_harbour:
      hosts:
        harbour-1: {ansible_host: 192.0.2.11, millrace_node_id: 1}
        harbour-2: {ansible_host: 192.0.2.12, millrace_node_id: 2}
        harbour-3: {ansible_host: 192.0.2.13, millrace_node_id: 3}
      vars:
        millrace_databases:
          - {name: plant, retention: 90d}
        millrace_uplinks:
          - {name: hq, database: plant, center: site_office, into: fleet}
