---
argument_specs:
  main:
    short_description: Loads a site from one of its nodes, and proves what it kept
    description: >-
      The load comes through the ports of clients. Its database and its client are both called C(millrace-loadtest), and
      are removed afterwards. It fails if that database exists already, a request fails, or a row is lost.
    options:
      millrace_loadgen_options:
        type: str
        default: --duration 10 --rate 10000 --batch 100 --series 1000 --verify
        description: >-
          Options of C(millrace-loadgen). With C(--verify), the rows that devices write meanwhile appear as a note.
          C(--retention) gives the period for which the report computes each node's disk.
