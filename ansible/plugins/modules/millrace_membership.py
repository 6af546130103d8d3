#!/usr/bin/python
"""Only the documentation. The work is done on the controller, by the action plugin of the same name."""

DOCUMENTATION = """
module: millrace_membership
short_description: Compares the members of a site with its inventory
description: >-
  Changes nothing, and never fails. It reads the result of M(millrace.edge.millrace_info) from the variable
  C(millrace_common_look) of each host. The role C(common) runs it, and keeps the result in C(millrace_plan).
author: The Millrace maintainers
options:
  site:
    description: The name of the site, for messages.
    type: str
    required: true
  hosts:
    description: The hosts of the site, each with C(name), C(id), C(host), C(zone), C(arbiter) and C(absent).
    type: list
    elements: dict
    required: true
  restores:
    description: >-
      Describes the site that a backup will make, instead of the one that the hosts have now. It says whether the backup
      has a site map, or only a charter, or is that of a conversion to a managed site.
    type: str
    default: ""
    choices: ["", charter, map, conversion]
  managed:
    description: Whether the inventory asks for a managed site.
    type: bool
    default: false
  key_file:
    description: Where the controller keeps the site.key of the site.
    type: path
    default: ""
"""

EXAMPLES = """
- name: Compare the members with the inventory
  millrace.edge.millrace_membership:
    site: harbour
    hosts: "{{ millrace_nodes }}"
"""

RETURN = """
errors: {description: Why the site cannot become what the inventory describes., returned: always, type: list}
outdated: {description: What to do if a host has a release before 0.14.0. Otherwise empty., returned: always, type: str}
is_new: {description: No host that responds has data., returned: always, type: bool}
is_managed: {description: "The site is managed, or will be founded as such.", returned: always, type: bool}
is_converted: {description: A host has a managed node or is getting one., returned: for a managed site, type: bool}
cluster: {description: The cluster.id of the site., returned: always, type: str}
empty: {description: The members of a managed site that have lost their keys., returned: always, type: list}
has_map: {description: "The site has a site map, so its members can change.", returned: always, type: bool}
founders: {description: The node ids of a site without a map., returned: always, type: list}
hosts: {description: "The present hosts, and leaving ones whose node runs.", returned: always, type: list}
members: {description: "The hosts that are members, or will found the site.", returned: always, type: list}
joining: {description: The hosts that have yet to be added., returned: always, type: list}
leaving: {description: The members that are marked absent., returned: always, type: list}
retired: {description: The hosts whose ids the site has retired., returned: always, type: list}
down: {description: The hosts that cannot be reached and are not marked absent., returned: always, type: list}
first: {description: The member that runs commands for the site., returned: always, type: str}
first_staying: {description: The host that runs them once the new nodes are added., returned: always, type: str}
updates: {description: Arguments of C(millrace cluster) for members that differ., returned: always, type: list}
additions: {description: The same for new data nodes., returned: always, type: list}
arbiters: {description: The same for a new arbiter., returned: always, type: list}
removals: {description: The same for the members that leave., returned: always, type: list}
is_moving: {description: Replicas are moving., returned: always, type: bool}
backup_parts:
  description: The parts of a backup, each with its C(host) and C(shards). Empty if a shard has no source.
  returned: always
  type: list
"""
