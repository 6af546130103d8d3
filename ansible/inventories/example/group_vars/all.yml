---
ansible_user: deploy
millrace_version: 0.11.0
millrace_domain: example.org
millrace_firewall_clients: [192.0.2.0/24]
# Each gets a token at each site, in .pki/site_NAME/ beside this inventory.
millrace_clients:
  - {name: telegraf, roles: [writer], databases: [plant], limits: {rows_per_second: 100000}}
  - {name: office, roles: [reader]}
