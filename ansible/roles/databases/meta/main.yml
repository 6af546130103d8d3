---
galaxy_info:
  author: The Millrace maintainers
  description: Creates databases, retention policies and continuous queries
  license: Apache-2.0
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [all]
    - name: Ubuntu
      versions: [all]
dependencies:
  - role: common
