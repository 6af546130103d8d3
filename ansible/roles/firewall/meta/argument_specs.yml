---
argument_specs:
  main:
    short_description: Lets only the site and its clients reach the ports
    description: >-
      An nftables table of its own; others stay as they are. What no rule accepts is dropped, on all ports of the
      machine. If Ansible cannot log in again after new rules were loaded, the machine takes the former ones back after
      3 minutes, or when it reboots. The ports C(udp) and C(tcp) of C(millrace_settings) are open to the networks that they allow, and so
      is the CoAP port of C(millrace_gateway). The MQTT port, also that of C(millrace_stored_settings), and
      C(millrace_gateway_metrics_port) are open to the clients.
    options: &options
      millrace_firewall_clients:
        type: list
        elements: str
        default: []
        description: >-
          Addresses and networks that write and query. A site with clients needs at least one; give C(127.0.0.1) if all
          of them run on the nodes.
      millrace_firewall_admins:
        type: list
        elements: str
        default: []
        description: Addresses and networks that may log in with SSH. Without any, all may.
      millrace_firewall_ssh_port:
        type: int
        default: 22
        description: The port on which the machine itself takes SSH; behind a gateway, Ansible's may be another.
      millrace_firewall_rules:
        type: list
        elements: str
        default: []
        description: More rules in nftables' words, such as C(tcp dport 9100 ip saddr 192.0.2.5 accept).
  check:
    short_description: Fails if the firewall would block all clients, and changes nothing
    options: *options
