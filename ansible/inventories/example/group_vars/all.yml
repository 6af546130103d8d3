---
ansible_user: deploy
millrace_version: 0.15.0
# Each site gets its own CA. Its site.key and ca.crt are kept in .pki/site_NAME/ beside this inventory.
millrace_managed: true
millrace_monitoring: true
millrace_backup_every: 12h
millrace_firewall_clients: [192.0.2.0/24]
# Each gets a token at each site, in the same folder.
millrace_clients:
  - {name: telegraf, roles: [writer], databases: [plant], limits: {rows_per_second: 100000}}
  - {name: office, roles: [reader]}
