---
argument_specs:
  main:
    short_description: Adds and removes nodes, and sets how the site places its replicas
    description: >-
      It needs a site map, and restarts no node. New hosts must have their package, firewall, certificate
      and configuration. A setting whose variable is not defined keeps the value that the site has.
    options:
      millrace_replicas:
        type: int
        choices: [1, 3, 5, 7, 9]
        description: The replication factor. A new site has 3, or one for each host if it is founded with 5, 7 or 9.
      millrace_dead_after:
        type: str
        description: How long a node may be down before its replicas are rebuilt on other nodes, as C(30m).
      millrace_balance:
        type: bool
        description: Whether replicas and leaders move to even out nodes and zones.
      millrace_move_rate:
        type: str
        description: The bytes per second at which a node receives a replica, as C(32MiB).
      millrace_members_timeout:
        type: int
        default: 14400
        description: How many seconds to wait for the replicas to move. They keep moving after that.
      millrace_remove_fewer_copies:
        type: bool
        default: false
        description: Permits a removal that leaves the shards with fewer replicas, such as from three nodes to two.
      millrace_remove_erase:
        type: bool
        default: false
        description: Erases the data of a host that is marked absent, once the site has retired its id. Local backups stay.
