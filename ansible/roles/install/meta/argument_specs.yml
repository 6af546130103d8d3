---
argument_specs:
  main:
    short_description: Puts a release on a machine, also without a network
    description: >-
      The package comes from the controller, and the last two stay on the machine: the way back needs no network. What
      it depends on comes from the archive of the playbook C(bundle) if there is one, and else from the machine's own
      sources. The node is not restarted.
    options: &options
      millrace_install_version:
        type: str
        description: The release to install. Without it, C(millrace_version).
      millrace_install_package:
        type: str
        default: millrace
        description: The name of the package.
  fetch:
    short_description: Copies the package to the machine
    options: *options
  package:
    short_description: Installs a package that is on the machine
    options: *options
