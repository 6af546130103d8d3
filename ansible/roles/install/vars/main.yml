---
millrace_install_file: "/var/cache/millrace/{{ millrace_install_package }}_{{ millrace_install_version }}.deb"
millrace_install_name: "{{ millrace_install_package }}_{{ millrace_install_version }}_{{ millrace_machine.arch }}.deb"
millrace_install_source: "{{ millrace_packages }}/{{ millrace_install_name }}"
millrace_install_bundle: >-
  {{ millrace_packages }}/{{ millrace_machine.system | replace(' ', '-') }}_{{ millrace_machine.arch }}.tar
# What the roles need. An upgrade must not replace the time service of a machine that was set up by hand.
millrace_install_extras: "{{ 'chrony nftables openssl' if millrace_install_package == 'millrace' and rolling_to is not defined else '' }}"
millrace_install_missing: >-
  {{ ([millrace_install_package]
      if millrace_common_look.packages[millrace_install_package] | default('') != millrace_install_version else [])
     + millrace_install_extras.split() | reject('in', millrace_common_look.packages) | list }}
