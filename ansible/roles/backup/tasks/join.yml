---
- name: Join the site with the restored shards
  millrace_member:
    step: join
    folder: "{{ millrace_site_dir }}"
    host: "{{ millrace_own_address }}"
    secret: "{{ hostvars[millrace_plan.first].millrace_backup_invited.stdout | regex_search('mrj_[A-Za-z0-9_-]+') }}"
    timeout: 1800
