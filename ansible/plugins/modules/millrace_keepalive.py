#!/usr/bin/python
"""Only the documentation. The work is done on the controller, by the action plugin of the same name."""

DOCUMENTATION = """
module: millrace_keepalive
short_description: Finds the arguments with which SSH notices a silent host
description: >-
  Without probes, a task waits for hours for a host that has lost its link. This does not connect to the host.
author: The Millrace maintainers
"""

EXAMPLES = """
- name: Find the arguments
  millrace.edge.millrace_keepalive:
  register: keepalive
"""

RETURN = """
ssh_args:
  description: >-
    The present value of C(ansible_ssh_args). It also sets C(ServerAliveInterval), unless the settings of Ansible or
    SSH give the host an interval already.
  returned: for connections with OpenSSH
  type: str
"""
