---
- name: Authority
  ansible.builtin.import_tasks: authority.yml
  run_once: true  # noqa: run-once[task]

- name: Certificate
  ansible.builtin.include_tasks: node.yml
  when: millrace_has_tls and not millrace_blank and (millrace_pki_dir ~ '/trusted.crt') is file
