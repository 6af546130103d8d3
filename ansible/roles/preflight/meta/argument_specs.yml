---
argument_specs:
  main:
    short_description: Finds what would go wrong before anything is changed
    description: >-
      Changes nothing. A host that fails takes its whole site out of the run; other sites go on.
    options:
      millrace_preflight_memory_mib:
        type: int
        default: 400
        description: The least memory of a node, in MiB.
      millrace_preflight_disk_mib:
        type: int
        default: 6000
        description: The least free space for the data of a node that has none yet, in MiB.
      millrace_preflight_clock_spread_s:
        type: int
        default: 30
        description: How far the clocks of a site may be apart before chrony brings them together, in seconds.
      millrace_preflight_may_be_empty:
        type: bool
        default: false
        description: The machine may lack the data that others of its site have. C(replace_node) and C(restore) set it.
      millrace_preflight_restores:
        type: bool
        default: false
        description: A backup will replace the data of the site, so the inventory need not match that data. C(restore) sets it.
      millrace_pki_lost:
        type: bool
        default: false
        description: >-
          The site's folder in C(millrace_pki_dir) is lost. Each client of the inventory then gets a new token beside
          the one that it has, even if the site has revoked it. Pass it with C(-e) for one run.
