---
- name: Keep the site's key and CA on the controller
  millrace_member:
    step: export
    folder: "{{ millrace_site_dir }}"
  when: millrace_is_managed and millrace_is_first and millrace_machine.site_key != ''
