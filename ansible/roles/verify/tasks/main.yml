---
- name: The site is whole
  millrace_info:
    whole_within: 5
  register: millrace_verify_site
  failed_when: false

- name: Configuration
  ansible.builtin.import_role:
    name: config
    tasks_from: compare
  when: is_provisioned
  vars: &provisioned
    # The inventory does not describe the settings and the firewall of a machine that was set up by hand.
    is_provisioned: "{{ millrace_machine.is_provisioned or not millrace_is_managed }}"

- name: Package, units, firewall  # noqa: risky-shell-pipe
  ansible.builtin.shell: |
    dpkg --verify millrace | sed -En "s,.* (/usr/(bin|lib)/.*),\1 is not that of the package.,p"
    systemctl is-enabled --quiet millraced || echo "The node does not start with the machine."
    ! systemctl is-failed --quiet millrace-backup || echo "The last backup has failed."
    {% if is_provisioned %}
    nft list table inet millrace >/dev/null || echo "The firewall is not loaded."
    {% endif %}
  vars: *provisioned
  register: millrace_verify_machine
  changed_when: false
  check_mode: false

- name: Disk, clock, limits
  ansible.builtin.command: millrace doctor --json --node {{ millrace_socket }}
  register: millrace_verify_doctor
  changed_when: false
  failed_when: false
  check_mode: false

# The doctor only warns of a source or an uplink that has stopped, so that other playbooks can run meanwhile.
- name: Problems of the site
  ansible.builtin.command: millrace status --json --node {{ millrace_socket }}
  register: millrace_verify_status
  changed_when: false
  failed_when: false
  check_mode: false
  when: millrace_running | length > 0

- name: Findings
  ansible.builtin.set_fact:
    millrace_verify_faults: >-
      {{ millrace_common_unknown + others | select | list + millrace_verify_machine.stdout_lines
         + (critical or ['millrace status fails. ' ~ millrace_verify_status.stderr] if millrace_verify_status.rc | default(0) != 0 else [])
         + fails | map(attribute='check') | zip(fails | map(attribute='detail')) | map('join', ': ') | list }}
    millrace_verify_warnings: >-
      {{ warns | map(attribute='check') | zip(warns | map(attribute='detail')) | map('join', ': ') | list
         + ([expiry] if expires and millrace_verify_certificate_days | int <= days | int < 180 else [])
         + (['The controller lacks site.key, which a restore needs. Run the playbook backup.'] if lacks_key else []) }}
  vars:
    doctor: "{{ millrace_verify_doctor.stdout | default('[]', true) | from_json }}"
    problems: >-
      {{ (millrace_verify_status.stdout | default('{}', true) | from_json).problems | default([])
         | rejectattr('severity', 'eq', 'warning') | list }}
    critical: >-
      {%- set texts = [] -%}
      {%- for problem in problems if not problem.acknowledged | default(false) -%}
      {%- set _ = texts.append([problem.subject, problem.part | default(''), problem.cause] | select | join(': ')
                               ~ '; ' ~ problem.remedy) -%}
      {%- endfor -%}
      {{ texts }}
    # The doctor describes a problem in the same words.
    fails: "{{ doctor | selectattr('result', 'eq', 'fail') | rejectattr('detail', 'in', critical) | list }}"
    warns: "{{ doctor | selectattr('result', 'eq', 'warn') | rejectattr('detail', 'in', critical) | list }}"
    pending: "{{ millrace_plan.updates + millrace_plan.additions + millrace_plan.removals + millrace_plan.arbiters }}"
    runs: "{{ millrace_running.version | default('nothing') }}"
    expires: "{{ millrace_running.tls.expires_unix_s is defined and not millrace_is_managed }}"
    lacks_key: "{{ millrace_is_managed and (millrace_site_dir ~ '/site.key') is not file }}"
    days: "{{ (millrace_running.tls.expires_unix_s | default(0) - now().timestamp() | int) // 86400 }}"
    expiry: >-
      The certificate {{ 'has expired' if days | int < 0 else 'expires in %s days' % days }}. Renew it with the playbook
      rotate_certs.
    others:
      - "{{ millrace_verify_site.msg | default('') }}"
      - "{{ 'It runs %s, and the inventory wants %s.' % (runs, millrace_version) if runs != millrace_version else '' }}"
      - "{{ 'The configuration is not what the inventory says.' if millrace_config_compared.changed else '' }}"
      - "{{ millrace_plan.errors | join(' ') }}"
      - "{{ 'The members are not what the inventory says: %s.' % (pending | map('join', ' ') | join('; ')) if pending else '' }}"
      - "{{ 'A change waits for a restart.' if millrace_machine.restart_noted else '' }}"
      - "{{ expiry if expires and days | int < millrace_verify_certificate_days | int else '' }}"
