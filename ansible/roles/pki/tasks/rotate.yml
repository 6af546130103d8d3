---
- name: Which nodes the signing authority vouches for
  ansible.builtin.command:
    cmd: openssl verify -no_check_time -CAfile /dev/stdin /etc/millrace/tls/node.crt
    stdin: "{{ lookup('ansible.builtin.file', millrace_pki_dir ~ '/ca.crt') }}"
  changed_when: false
  check_mode: false
  when: millrace_pki_step == 'retire' and millrace_has_tls

- name: On the controller
  run_once: true  # noqa: run-once[task]
  delegate_to: localhost
  become: false
  vars:
    has_next: "{{ (millrace_pki_dir ~ '/next/ca.crt') is file }}"
    has_former: "{{ (millrace_pki_dir ~ '/former/ca.crt') is file }}"
    expected: "{{ ['trust', 'sign'] if has_next else ['sign', 'retire'] if has_former else ['retire', 'trust'] }}"
  block:
    - name: It is the next step, or the last one again
      ansible.builtin.assert:
        that: millrace_pki_step in expected
        fail_msg: The next step is {{ expected[1] }}.
        quiet: true

    - name: No node needs the former authority
      ansible.builtin.assert:
        that: groups.millrace is subset(ansible_play_hosts)
        fail_msg: >-
          The former authority stays: {{ groups.millrace | difference(ansible_play_hosts) | join(', ') }} cannot be
          reached, or has not had the step sign.
        quiet: true
      when: millrace_pki_step == 'retire' and has_former

    - name: Make the new authority
      ansible.builtin.import_tasks: new_authority.yml
      vars:
        folder: "{{ millrace_pki_dir }}/next"
      when: millrace_pki_step == 'trust' and not has_next and not ansible_check_mode

    # next/ goes last, so this can be run again wherever it was interrupted.
    - name: Let it sign
      ansible.builtin.shell:
        cmd: |
          set -eu
          mkdir -p former
          [ -e former/ca.crt ] || cp -p ca.key ca.crt former/
          cp -p next/ca.key next/ca.crt .
          sync ca.key ca.crt
          rm next/ca.crt
          rm -r next
        chdir: "{{ millrace_pki_dir }}"
        removes: next/ca.crt
      when: millrace_pki_step == 'sign'

    - name: Remove the former authority
      ansible.builtin.file:
        path: "{{ millrace_pki_dir }}/former"
        state: absent
      when: millrace_pki_step == 'retire'
