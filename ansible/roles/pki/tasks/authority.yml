---
- name: Make an authority
  ansible.builtin.include_tasks: new_authority.yml
  when: (millrace_pki_dir ~ '/ca.crt') is not file and not ansible_check_mode
  vars:
    folder: "{{ millrace_pki_dir }}"

- name: On the controller
  delegate_to: localhost
  become: false
  when: (millrace_pki_dir ~ '/ca.crt') is file
  block:
    - name: The authority's certificate
      community.crypto.x509_certificate_info:
        path: "{{ millrace_pki_dir }}/ca.crt"
      register: millrace_pki_authority

    - name: Authorities that nodes and clients trust
      ansible.builtin.copy:
        content: "{% for file in millrace_pki_trusted %}{{ lookup('ansible.builtin.file', file) }}\n{% endfor %}"
        dest: "{{ millrace_pki_dir }}/trusted.crt"
        mode: "0644"
