---
- name: Reload the node
  ansible.builtin.shell: if systemctl is-active --quiet millraced; then systemctl reload millraced; fi
  changed_when: true
