---
argument_specs:
  main:
    short_description: Gives each node a certificate for a key that never leaves it
    description: >-
      The node makes its key and a request; the controller signs with the fleet's own authority, which it makes at the
      first run. A certificate is replaced when it comes near its end, names somebody else, does not fit the key, or is
      from another authority. The node takes it over without a restart.
    options:
      millrace_domain:
        type: str
        required: true
        description: The trust domain, the first part of all identities. It is never changed.
      millrace_pki_passphrase:
        type: str
        default: ""
        description: Encrypts the authority's key. It belongs into a vault.
      millrace_pki_days:
        type: int
        default: 365
        description: How long a certificate of a node is valid.
      millrace_pki_renew_days:
        type: int
        default: 120
        description: A certificate that ends in fewer days is replaced.
      millrace_pki_renew:
        type: bool
        default: false
        description: Replaces the certificate in any case.
      millrace_pki_deny:
        type: list
        elements: str
        default: []
        description: Serial numbers in hex, and SPIFFE IDs, of certificates that the nodes refuse.
  rotate:
    short_description: Takes one step from the authority to a new one, on the controller
    options:
      millrace_pki_step:
        type: str
        required: true
        choices: [trust, sign, retire]
        description: C(trust) makes the new authority, C(sign) lets it sign, C(retire) ends the trust in the former one.
