---
# Machines that watch all sites. They have to reach port 7401 of each node: see millrace_firewall_clients.
prometheus:
  hosts:
    watchtower: {ansible_host: 192.0.2.5}
