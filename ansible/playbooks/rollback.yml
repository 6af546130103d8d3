---
# Takes sites back to an earlier millrace_version, one node of each site at a time, while they take writes. A site whose
# level has risen above what that release speaks is refused.
#
#     ansible-playbook -i INVENTORY playbooks/rollback.yml -e millrace_version=0.14.0 [--limit site_harbour]
- name: Rollback
  ansible.builtin.import_playbook: rolling.yml
  vars:
    rolling_for: rollback
