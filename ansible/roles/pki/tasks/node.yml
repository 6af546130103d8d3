---
- name: Folder of the site on the controller
  ansible.builtin.file:
    path: "{{ millrace_site_dir }}"
    state: directory
    mode: "0700"
  delegate_to: localhost
  become: false
  when: millrace_site_dir is not directory

- name: Folder of keys
  ansible.builtin.file:
    path: /etc/millrace/tls
    state: directory
    mode: "0755"
  when: not millrace_pki_in_use

# Exit code 3: there is none, or the controller's authorities do not vouch for it.
- name: Certificate that fits the key
  ansible.builtin.shell:
    cmd: |
      openssl verify -no_check_time -CAfile /dev/stdin /etc/millrace/tls/node.crt >&2 || exit 3
      cd /etc/millrace/tls
      [ "$(openssl x509 -noout -pubkey -in node.crt)" != "$(openssl pkey -pubout -in node.key)" ] || cat node.crt
    stdin: "{{ lookup('ansible.builtin.file', millrace_pki_dir ~ '/trusted.crt') }}"
  register: millrace_pki_present
  changed_when: false
  failed_when: millrace_pki_present.rc not in [0, 3]
  check_mode: false

- name: Authorities that the node trusts
  millrace_copy:
    content: "{{ lookup('ansible.builtin.file', millrace_pki_dir ~ '/trusted.crt', rstrip=false) }}"
    dest: /etc/millrace/tls/ca.crt
    owner: root
    group: root
    mode: "0644"
  notify: Reload the node

- name: Deny list
  ansible.builtin.import_tasks: deny.yml

- name: What the certificate says
  community.crypto.x509_certificate_info:
    content: "{{ millrace_pki_present.stdout }}"
    valid_at:
      today: +0s
      soon: "+{{ millrace_pki_renew_days }}d"
  register: millrace_pki_info
  delegate_to: localhost
  become: false
  when: millrace_pki_present.stdout | length > 0 and not millrace_pki_renew | bool

- name: Keep the certificate until clients trust the new CA
  ansible.builtin.assert:
    that:
      - millrace_pki_info is not skipped
      - millrace_pki_info.valid_at.today and millrace_pki_info.subject_alt_name == millrace_pki_names
    success_msg: "{{ inventory_hostname }} trusts the new CA and keeps its certificate. {{ millrace_pki_advice }}"
    fail_msg: "{{ inventory_hostname }} needs a new certificate, which its clients would reject. {{ millrace_pki_advice }}"
  when: millrace_pki_is_held

- name: A new one is due
  ansible.builtin.debug:
    msg: "{{ inventory_hostname }} gets a new key and certificate."
  register: millrace_pki_due
  changed_when: true
  when:
    - not millrace_pki_is_held
    - millrace_pki_info is skipped or not millrace_pki_info.valid_at.soon or not millrace_pki_info.valid_at.today
      or millrace_pki_info.subject_alt_name != millrace_pki_names
      or millrace_pki_info.authority_key_identifier != millrace_pki_authority.subject_key_identifier

- name: New key and certificate
  ansible.builtin.include_tasks: sign.yml
  when: millrace_pki_due is not skipped and not ansible_check_mode
