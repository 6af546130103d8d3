---
galaxy_info:
  author: The Millrace maintainers
  description: Runs the gateway for Modbus, CoAP and OPC UA devices and for uplinks
  license: Apache-2.0
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [all]
    - name: Ubuntu
      versions: [all]
dependencies:
  - role: common
