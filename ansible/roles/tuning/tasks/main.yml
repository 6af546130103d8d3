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
