---
argument_specs:
  main:
    short_description: Runs the gateway for Modbus, CoAP and OPC UA devices and for uplinks
    description: >-
      Installs the package C(millrace-gateway) in the release of the host's node, writes its configuration and the token
      of the client C(gateway), and reloads or restarts it if any of these has changed.
    options: &options
      millrace_gateway:
        type: dict
        default: {}
        description: >-
          The content of C(gateway.yaml), such as its sections C(modbus), C(profiles) and C(coap). The role fills in the
          section C(site). If this and C(millrace_uplinks) are empty, a gateway that the role has set up is stopped and
          disabled. An entry of the section C(opcua) may have a C(password), which belongs into a vault; the role moves
          it to a file. Unless C(opcua_identity) is set, the role also gives all hosts of a site one certificate.
      millrace_gateway_metrics_port:
        type: int
        default: 0
        description: >-
          The port on which the gateway serves Prometheus metrics, such as 7404; 0 turns them
          off. It has no authentication. The firewall opens it to the nodes and the clients, and the role C(observe)
          scrapes it.
      millrace_uplinks:
        type: list
        elements: dict
        default: []
        description: >-
          The uplinks of the site, with the keys that they have in C(gateway.yaml), and two more. C(center) is the group
          of a site in this inventory; the addresses, the tag and the credentials then follow from it. C(token) is the
          token or password for any other target, and belongs into a vault. A managed site stores the uplinks that have a
          C(center), and removes one only if its entry has C(state=absent).
  release:
    short_description: Brings a gateway that is enabled to the release of the host's node
    options: *options
