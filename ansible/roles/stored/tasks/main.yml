---
- name: Stored settings and documents
  millrace_config:
    settings: "{{ millrace_stored_settings }}"
    documents: "{{ millrace_stored_documents }}"
    secrets: "{{ millrace_stored_secrets }}"
    force: "{{ millrace_stored_force }}"
    socket: "{{ millrace_socket | default(omit) }}"
  when: millrace_stored_settings | length + millrace_stored_documents | length + millrace_stored_secrets | length > 0
