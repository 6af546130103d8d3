---
- name: No settings that were made by hand are overwritten
  ansible.builtin.assert:
    that: edited | length == 0 or millrace_overwrite_edits | bool
    fail_msg: >-
      On {{ inventory_hostname }}, {{ edited | join(' and ') }} was edited by hand, and the playbook would replace it.
      Copy its settings to millrace_settings or millrace_gateway, and add -e millrace_overwrite_edits=true once.
    quiet: true
  vars:
    writes_gateway: >-
      {{ millrace_gateway | default({}) or millrace_gateway_metrics_port | default(0) | int
         or millrace_uplinks | default([]) | rejectattr('center', 'defined') | list }}
    edited: "{{ millrace_machine.edited | reject('search', 'gateway' if not writes_gateway else '^$') | list }}"
  when: millrace_machine.is_managed | default(false)

# The firewall is derived from the same variables and is loaded first, so it must not follow settings that the node rejects.
- name: The node accepts the settings
  ansible.builtin.shell:
    cmd: |
      {{ millrace_new_config }}
      cat >"$new"
      millraced --config "$new" --print-config >/dev/null || exit
      {% if millrace_stored and not millrace_preflight_restores | default(false) %}
      changes=$(millraced --explain-change /etc/millrace/millraced.yaml "$new")
      [ $? != 4 ] || { printf '%s\n' "A node with data cannot make the changes marked 'never'. Set them back." "$changes" >&2; exit 1; }
      {% endif %}
    stdin: "{{ lookup('ansible.builtin.template', 'millraced.yaml.j2') }}"
  changed_when: false
  check_mode: false
  when: millrace_installed != ''

- name: Recommend a write budget for flash
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }} keeps its data on {{ millrace_machine.flash }}, which frequent small writes wear out.
      Set millrace_log_writes_per_day to auto or to a size such as 5GB, or set it to 0 to do without a write budget. See
      docs/operate/sizing.md.
  when:
    - millrace_machine.flash != '' and not millrace_is_managed
    - millrace_log_writes_per_day not in [0, '0']
    - millrace_config_all.log.writes_per_day is not defined
