---
# Parameter: folder, on the controller.
# Runs for other sites may do this at the same time. Each makes files of its own, and the first to link one decides.
- name: Authority
  delegate_to: localhost
  become: false
  block:
    - name: Folder of the authority
      ansible.builtin.file:
        path: "{{ folder }}"
        state: directory
        mode: "0700"

    - name: Keep the folder out of git
      ansible.builtin.copy:
        content: "*\n"
        dest: "{{ folder }}/.gitignore"
        force: false
        mode: "0600"

    - name: Key of the authority
      community.crypto.openssl_privatekey:
        path: "{{ folder }}/ca.key.{{ inventory_hostname }}"
        type: ECC
        curve: secp256r1
        regenerate: never  # By default, a key that the passphrase does not open is overwritten.
        passphrase: "{{ millrace_pki_passphrase or omit }}"
        cipher: "{{ 'auto' if millrace_pki_passphrase else omit }}"
        mode: "0600"
      no_log: true

    - name: Publish the key  # noqa: deprecated-command-syntax
      ansible.builtin.shell:
        cmd: ln "$own" ca.key; rm "$own" && test -e ca.key
        chdir: "{{ folder }}"
      environment: {own: "ca.key.{{ inventory_hostname }}"}
      changed_when: true

    - name: What the authority says of itself
      community.crypto.openssl_csr_pipe:
        privatekey_path: "{{ folder }}/ca.key"
        privatekey_passphrase: "{{ millrace_pki_passphrase or omit }}"
        common_name: "Millrace {{ now(utc=true, fmt='%Y-%m-%d %H:%M:%S') }}"
        use_common_name_for_san: false
        basic_constraints: ["CA:TRUE", "pathlen:0"]
        basic_constraints_critical: true
        key_usage: [keyCertSign, cRLSign]
        key_usage_critical: true
        create_subject_key_identifier: true
      register: millrace_pki_request
      no_log: true

    - name: Certificate of the authority
      community.crypto.x509_certificate:
        path: "{{ folder }}/ca.crt.{{ inventory_hostname }}"
        csr_content: "{{ millrace_pki_request.csr }}"
        privatekey_path: "{{ folder }}/ca.key"
        privatekey_passphrase: "{{ millrace_pki_passphrase or omit }}"
        provider: selfsigned
        selfsigned_not_before: -1d
        selfsigned_not_after: +7300d
        mode: "0644"
      no_log: true

    - name: Publish the certificate  # noqa: deprecated-command-syntax
      ansible.builtin.shell:
        cmd: ln "$own" ca.crt; rm "$own" && test -e ca.crt
        chdir: "{{ folder }}"
      environment: {own: "ca.crt.{{ inventory_hostname }}"}
      changed_when: true
