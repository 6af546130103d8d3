---
argument_specs:
  main:
    short_description: Stores settings and documents once for a whole site
    description: >-
      It runs C(millrace config) on one node of the site. Whatever the
      variables do not name stays as it is. The role needs no other one, so it also works for a site that
      C(millrace init) has made.
    options:
      millrace_stored_settings:
        type: dict
        default: {}
        description: Settings in the shape of C(millraced.yaml). A value of C(null) removes the stored one.
      millrace_stored_documents:
        type: dict
        default: {}
        description: >-
          From a name, such as C(rules/pumps.yml) or C(dashboards/hall), to the text or data of the document. C(null)
          drops it.
      millrace_stored_secrets:
        type: dict
        default: {}
        no_log: true
        description: >-
          From the name of a secret to its text, or to C(null) to drop it. Only a site that C(millrace init) has made
          can store secrets.
      millrace_stored_force:
        type: bool
        default: false
        description: >-
          Allow a change that weakens access or TLS, overrides a node's own value, cuts off recent writers, or drops a
          secret that is in use. Set it for one run, with C(-e).
