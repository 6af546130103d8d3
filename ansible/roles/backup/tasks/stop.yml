---
- name: Identify the old site
  ansible.builtin.import_tasks: identify.yml

# The gateways first, so that they store their waiting rows. Disabled, so that a reboot does not start the old site.
- name: Stop the gateway  # noqa: command-instead-of-module
  ansible.builtin.shell: "! systemctl cat millrace-gateway >/dev/null 2>&1 || systemctl disable --now millrace-gateway"
  changed_when: true

- name: Stop the node
  ansible.builtin.systemd:
    name: millraced
    enabled: false
    state: stopped
