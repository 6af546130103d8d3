---
# Releases before 0.2 end at a signal to reload. Their unit has no such command.
- name: Reload the node
  ansible.builtin.shell: |
    if systemctl is-active --quiet millraced && [ "$(systemctl show --property CanReload --value millraced)" = yes ]; then
      systemctl reload millraced
    fi
  changed_when: true
