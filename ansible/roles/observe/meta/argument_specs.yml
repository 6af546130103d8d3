---
argument_specs:
  main:
    short_description: Lets a Prometheus server watch all sites
    description: >-
      Installs Prometheus where it is missing, and adds a job for each site of the inventory and the rules for alerts to
      its configuration. What else stands there stays. The dashboard for Grafana is C(files/dashboard.json).
    options: {}
