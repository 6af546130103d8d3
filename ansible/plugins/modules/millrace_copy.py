#!/usr/bin/python
"""Only the documentation. The work is done by the action plugin of the same name."""

DOCUMENTATION = """
module: millrace_copy
short_description: Writes a file, unless it is known to be as it should be
description: >-
  Like M(ansible.builtin.copy), but it does not connect to the host if C(millrace_common_look), which is the result of
  M(millrace.edge.millrace_info), shows the file with this content, owner, group and mode.
author: The Millrace maintainers
options:
  dest: {description: The path of the file., type: path, required: true}
  content: {description: Its text., type: str, required: true}
  owner: {description: The name of its owner., type: str, required: true}
  group: {description: The name of its group., type: str, required: true}
  mode: {description: Its mode as four octal digits., type: str, required: true}
  validate: {description: A command that checks the new file before it takes its place., type: str}
"""

EXAMPLES = """
- name: Kernel settings
  millrace.edge.millrace_copy:
    dest: /etc/sysctl.d/60-millrace.conf
    content: vm.swappiness = 1
    owner: root
    group: root
    mode: "0644"
"""
