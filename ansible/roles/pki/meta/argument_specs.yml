---
argument_specs:
  main:
    short_description: Gives each node a certificate for a key that never leaves it
    description: >-
      The node makes its key and a request; the controller signs with the fleet's own authority, which it makes at the
      first run. A certificate is replaced when it comes near its end, names somebody else, does not fit the key, or is
      from another authority. The node takes it over without a restart. It changes to another authority only after
      the step C(sign) of a rotation.
    options: &options
      millrace_domain:
        type: str
        description: The trust domain, the first part of all identities. It is never changed. A managed site needs none.
      millrace_pki_passphrase:
        type: str
        default: ""
        description: Encrypts the authority's key. It belongs into a vault.
      millrace_pki_days:
        type: int
        default: 820
        description: How many days the certificate of a node is valid.
      millrace_pki_renew_days:
        type: int
        description: A certificate that expires in fewer days is renewed. The default is nine tenths of C(millrace_pki_days).
      millrace_pki_renew:
        type: bool
        default: false
        description: Replaces the certificate in any case.
      millrace_pki_aliases:
        type: list
        elements: str
        default: []
        description: More host names and addresses for the certificate, such as that of a load balancer or a NAT router.
      millrace_pki_deny:
        type: list
        elements: str
        default: []
        description: Serial numbers in hex, and SPIFFE IDs, of certificates that the nodes refuse.
  check:
    short_description: Fails unless the controller can sign certificates that the clients of the site accept, and changes nothing
    options: *options
  rotate:
    short_description: Takes one step from the authority to a new one, on the controller
    options:
      millrace_pki_step:
        type: str
        required: true
        choices: [trust, sign, retire]
        description: C(trust) makes the new authority, C(sign) lets it sign, C(retire) ends the trust in the former one.
