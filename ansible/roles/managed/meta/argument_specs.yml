---
argument_specs:
  main:
    short_description: Founds a managed site, and keeps the nodes that it has in step with it
    description: >-
      The lowest ID runs C(millrace init), and the role C(members) joins the others. The site's C(site.key) and
      C(ca.crt) are kept in its folder in C(millrace_pki_dir). That key is never replaced.
    options: &options
      millrace_monitoring:
        type: bool
        description: >-
          Whether the site monitors itself, as with C(millrace monitor on). It installs the gateway. Without the
          variable, the site stays as it is.
      millrace_backup_every:
        type: str
        description: >-
          How often the site backs itself up, such as C(12h), or C(0) for never. It keeps C(millrace_backup_keep) backups
          on up to three nodes. Without the variable, the site stays as it is.
      millrace_backup_scheduled_dir:
        type: path
        default: /var/backups/millrace
        description: The folder of those backups on each node. The role gives it to the user C(millrace).
      millrace_browser_names:
        type: list
        elements: str
        default: []
        description: >-
          The networks, addresses and DNS names at which browsers open the web UI. The site's folder then gets
          C(browser-ca.crt), which is valid only for them.
      millrace_server_certificates:
        type: dict
        default: {}
        no_log: true
        description: >-
          From a name to one PEM text with a company's certificate, its chain and its key, which then serves HTTP and
          MQTT. It belongs into a vault.
      millrace_rotate_force:
        type: bool
        default: false
        description: Let C(rotate_ca) go on although clients that have the CA of three rotations ago are cut off.
  services:
    short_description: Stores the site's backups, monitoring, names and uplinks, from one of its nodes
    options: *options
  rotate:
    short_description: Replaces the CA of the site
    options: *options
