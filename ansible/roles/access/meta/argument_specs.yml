---
argument_specs:
  main:
    short_description: Gives clients their roles, limits and tokens
    description: >-
      A token is written to C(site_NAME/CLIENT.token) in C(millrace_pki_dir), and nowhere else. Clients that the
      inventory does not name stay as they are. It warns of each token that the site does not accept, and the playbooks
      then fail at their end. In a managed site, it undoes nothing that an admin has revoked or restricted.
    options:
      millrace_clients:
        type: list
        elements: dict
        default: []
        description: >-
          The clients of the site. A reader C(prometheus) is added where the inventory has that group. Unless they are
          listed, the writers C(mqtt) and C(gateway) are added for MQTT brokers and for the gateway, and
          C(uplink-NAME) for each site whose C(millrace_uplinks) name this one as their center.
        options:
          name:
            type: str
            required: true
            description: Its name, as in its certificate if it has one.
          roles:
            type: list
            elements: str
            required: true
            choices: [reader, writer, editor, admin]
            description: What it may do. An empty list removes the client.
          databases:
            type: list
            elements: str
            description: The databases that it may touch. Without any, all.
          tag:
            type: str
            description: C(NAME=VALUE). The client is then an uplink, which can touch only series with this tag.
          token:
            type: bool
            default: true
            description: Whether it gets a token. One with a certificate needs none.
          limits:
            type: dict
            description: What it may use of each node. Without a number, there is no limit.
            options:
              rows_per_second: {type: int, description: Rows that it writes.}
              bytes_per_second: {type: int, description: Bytes that it writes.}
              series_per_minute: {type: int, description: New series that it makes.}
              connections: {type: int, description: Connections that it has open.}
