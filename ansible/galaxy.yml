---
namespace: millrace
name: edge
version: 3.0.0
readme: README.md
authors:
  - The Millrace maintainers
description: Provisions, upgrades and checks Millrace sites, from bare Debian machines to a fleet.
license:
  - Apache-2.0
tags:
  - database
  - monitoring
  - infrastructure
dependencies:
  ansible.posix: ">=1.5.0"
  community.crypto: ">=2.10.0"
  community.general: ">=6.0.0"
repository: https://example.invalid/millrace
build_ignore:
  - .ansible
  - inventories/*/.pki
  - inventories/*/.backups
