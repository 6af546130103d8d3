---
- name: Kernel settings
  millrace_copy:
    dest: /etc/sysctl.d/60-millrace.conf
    content: |
      # Written by Ansible (millrace.edge.tuning).
      {% for name, value in millrace_tuning_sysctl.items() %}
      {{ name }} = {{ value }}
      {% endfor %}
    owner: root
    group: root
    mode: "0644"
  notify: Apply the kernel settings

# Where every program gets huge pages, a node's memory grows by what it has long given back.
- name: Huge pages for programs that ask for them
  millrace_copy:
    dest: /etc/tmpfiles.d/millrace-memory.conf
    content: |
      # Written by Ansible (millrace.edge.tuning).
      w- /sys/kernel/mm/transparent_hugepage/enabled - - - - madvise
    owner: root
    group: root
    mode: "0644"
  notify: Apply the kernel settings
