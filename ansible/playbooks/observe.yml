---
# Lets the Prometheus servers of the inventory watch all sites: hosts of the group prometheus, which may be nodes too.
- name: Observe
  hosts: "{{ 'prometheus' if 'prometheus' in groups and site_hosts | default('') != '!all' else '!all' }}"
  become: true
  gather_facts: false
  roles:
    - role: observe
