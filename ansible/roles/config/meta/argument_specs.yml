---
argument_specs:
  main:
    short_description: Writes the configuration of a node
    description: >-
      The program itself checks the file before it takes the place of the former one, and says what the change takes. A
      reload is done at once. A restart is noted, and the playbook C(site) restarts these nodes one after the other.
    options: &options
      millrace_settings:
        type: dict
        default: {}
        description: "Any settings of Millrace, by section, as in C({storage: {head_bytes_max: 128MiB}})."
      millrace_log_writes_per_day:
        type: raw
        default: ""
        description: >-
          The write budget, such as C(5GB). C(auto) sets 5GB on the hosts whose data is on SD or eMMC. Empty sets no
          budget, but recommends one on such hosts; C(0) sets none and recommends none. Releases before 0.6.0 ignore it.
      millrace_log_writes_burst:
        type: raw
        default: ""
        description: How much unused budget a node saves up for bursts. Empty keeps the node's default.
  compare:
    short_description: Sees whether the file is what the inventory says, and changes nothing
    options: *options
  check:
    short_description: Fails if the installed release rejects the settings, and changes nothing
    options: *options
