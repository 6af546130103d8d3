---
argument_specs:
  main:
    short_description: Serves databases to BI tools through PostgreSQL
    description: >-
      Installs PostgreSQL and the package C(postgresql-NN-millrace) in the release of the host's node, and runs
      C(millrace sql serve) for each database. The passwords and the server's certificate are kept in the site's folder
      on the controller.
    options:
      millrace_sql_databases:
        type: list
        elements: str
        default: []
        description: >-
          The databases to serve from this host, each of which is created if it is missing. A name has up to 48 letters,
          digits, dots, hyphens and underscores. If the list is empty, a server that the role has set up is stopped, and
          keeps its data. Removing a database from the list, or removing the variable, does not stop serving it.
      millrace_sql_listen:
        type: str
        default: 0.0.0.0
        description: The address that PostgreSQL listens on.
      millrace_sql_port:
        type: int
        default: 5433
        description: Its port, which the firewall opens to C(millrace_firewall_clients).
