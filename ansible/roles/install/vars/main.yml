---
millrace_install_file: "/var/cache/millrace/{{ millrace_install_package }}_{{ millrace_install_version }}.deb"
millrace_install_name: "{{ millrace_install_package }}_{{ millrace_install_version }}_{{ millrace_machine.arch }}.deb"
millrace_install_source: "{{ millrace_packages }}/{{ millrace_install_name }}"
millrace_install_bundle: >-
  {{ millrace_packages }}/{{ millrace_machine.system | replace(' ', '-') }}_{{ millrace_machine.arch }}.tar
