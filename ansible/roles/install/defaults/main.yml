---
millrace_install_version: "{{ millrace_version }}"
millrace_install_package: millrace
