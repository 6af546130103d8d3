---
argument_specs:
  main:
    short_description: Runs the gateway for Modbus and CoAP devices
    description: >-
      Installs the package C(millrace-gateway) in the release of the host's node, writes its configuration and the token
      of the client C(gateway), and restarts it if any of these has changed. It needs release 0.6.0 or later.
    options: &options
      millrace_gateway:
        type: dict
        default: {}
        description: >-
          The content of C(gateway.yaml), such as its sections C(modbus), C(profiles) and C(coap). The role fills in the
          section C(site). If this is empty, a gateway that the role has set up is stopped and disabled.
  release:
    short_description: Brings a gateway that is enabled to the release of the host's node
    options: *options
