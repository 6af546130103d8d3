---
argument_specs:
  main:
    short_description: Creates databases, retention policies and continuous queries
    description: >-
      It runs before any client, gateway or uplink can write. It also creates the databases that other sites'
      C(millrace_uplinks) send to. It never drops a database or a policy, and whatever the variables do not name stays
      as it is. It warns of each change that it refuses, and the playbooks then fail at their end.
    options:
      millrace_databases:
        type: list
        elements: dict
        default: []
        description: The databases of the site. The limits of an entry are those of its default policy.
        options:
          name: &name
            type: str
            required: true
            description: Its name.
          policy:
            type: str
            description: The name of the default policy. A new database otherwise has C(autogen).
          retention: &retention
            type: raw
            required: true
            description: How long rows are kept, such as C(30min), C(12h), C(30d) or C(52w), or C(forever).
          retention_bytes: &retention_bytes
            type: raw
            description: The size of one copy, such as C(10GiB). C(0) is no limit.
          series_max: &series_max
            type: int
            description: The most series. C(0) is no limit.
          policies:
            type: list
            elements: dict
            description: Its further retention policies.
            options:
              name: *name
              retention: *retention
              retention_bytes: *retention_bytes
              series_max: *series_max
          continuous_queries:
            type: list
            elements: dict
            description: Its continuous queries.
            options:
              name: *name
              query:
                type: str
                required: true
                description: The C(SELECT ... INTO) that stands between C(BEGIN) and C(END).
              every:
                type: str
                description: The interval of C(RESAMPLE EVERY), as in InfluxQL.
      millrace_databases_force:
        type: bool
        default: false
        description: >-
          Allow a shorter retention and a lower size limit, which erase rows, and the replacement of a continuous query.
          Set it for one run, with C(-e).
