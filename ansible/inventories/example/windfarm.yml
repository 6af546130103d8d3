---
# This site is reached through a gateway. Its nodes know each other by the addresses in millrace_address.
millrace:
  children:
    site_windfarm:
      hosts:
        windfarm-1: {ansible_port: 2201, millrace_address: 10.20.0.1, millrace_node_id: 1}
        windfarm-2: {ansible_port: 2202, millrace_address: 10.20.0.2, millrace_node_id: 2}
        windfarm-3: {ansible_port: 2203, millrace_address: 10.20.0.3, millrace_node_id: 3}
      vars:
        millrace_databases: [{name: plant, retention: 90d}]
        ansible_host: 198.51.100.7
        millrace_firewall_clients: [10.20.0.0/24, 192.0.2.5]
