---
argument_specs:
  main:
    short_description: What all roles know of a site and of the host
    description: Other roles depend on this one. It changes nothing.
    options:
      millrace_version:
        type: str
        required: true
        description: The release that runs on all nodes, which is 0.14.0 or later.
      millrace_managed:
        type: bool
        default: false
        description: >-
          A new site is founded with C(millrace init), and then has its own CA. Otherwise the controller signs its
          certificates. A site with data keeps its kind until the playbook C(convert) changes it.
      millrace_node_id:
        type: int
        required: true
        description: >-
          The node's id in its site, from 1 to 65535. A machine that replaces a dead one gets the id of the dead one. The
          id of a removed node is never used again. A managed site numbers its new nodes consecutively.
      millrace_state:
        type: str
        default: present
        choices: [present, absent]
        description: >-
          With C(absent), the playbook C(site) moves the node's replicas away, removes it from the site, and stops and
          disables it. Its data stays. The host need not be reachable.
      millrace_zone:
        type: str
        description: >-
          The node's failure domain, such as a rack or a room. The replicas of each shard are spread over zones. An empty
          string clears it; without the variable, the node keeps the zone that it has.
      millrace_arbiter:
        type: bool
        default: false
        description: The node votes and keeps the log, but stores no shard. A site of two data nodes may have one.
      millrace_address:
        type: str
        description: The address that the other nodes and clients use. Without it, C(ansible_host).
      millrace_site_group:
        type: str
        description: The group of the site's nodes. Without it, the host's group that begins with C(site_).
      millrace_site:
        type: str
        description: The name of the site. Without it, what follows C(site_) in the name of the group.
      millrace_packages:
        type: path
        description: >-
          The folder on the controller that has the packages of Millrace, and the archives of the playbook C(bundle) for
          machines without a network. Without it, where a checkout builds them.
      millrace_pki_dir:
        type: path
        description: >-
          The folder on the controller with the keys of the sites and the tokens of clients. Keep a copy in a safe place.
          Without it, C(.pki) beside the inventory.
      millrace_tls_mode:
        type: str
        default: demand
        choices: [none, accept, demand]
        description: >-
          With C(demand) all speak TLS, and clients have to say who they are. C(accept) also lets in those that do
          neither; it is the step between C(none) and C(demand) for a site that runs.
      millrace_own_variables:
        type: list
        elements: str
        default: []
        description: >-
          Your own variables whose names begin with C(millrace_), as names or regular expressions. Any other name with
          that prefix that the collection does not define is rejected as a typing error.
  together:
    short_description: Takes a whole site out of the run if one of its hosts is out
    options: {}
