---
# An include, because a task that runs once is skipped for all hosts if the first one skips it.
- name: Certificate of a node that does not make its own
  ansible.builtin.include_tasks: certificate.yml
  when: not millrace_is_managed
