---
# The firewall is derived from the same variables and is loaded first, so it must not follow settings that the node rejects.
- name: The node accepts the settings
  ansible.builtin.shell:
    cmd: |
      new=$(mktemp)
      trap 'rm -f "$new"' EXIT
      cat >"$new"
      millraced --config "$new" --print-config >/dev/null || exit
      {% if millrace_stored and not millrace_preflight_restores | default(false) %}
      changes=$(millraced --explain-change /etc/millrace/millraced.yaml "$new")
      [ $? != 4 ] || { printf '%s\n' "A node with data cannot make the changes marked 'never'. Set them back." "$changes" >&2; exit 1; }
      {% endif %}
    stdin: "{{ lookup('ansible.builtin.template', 'millraced.yaml.j2') }}"
  changed_when: false
  check_mode: false
  when: millrace_installed != '' and millrace_installed is version('0.2', '>=')

- name: Recommend a write budget for flash
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }} keeps its data on {{ millrace_machine.flash }}, which frequent small writes wear out.
      {{ 'Set' if millrace_config_supports_budget else 'Upgrade to 0.6.0 or later, and set' }}
      millrace_log_writes_per_day to auto or to a size such as 5GB, or set it to 0 to do without a write budget. See
      docs/operate/flash.md.
  when:
    - millrace_machine.flash != ''
    - millrace_log_writes_per_day not in [0, '0']
    - millrace_config_all.log.writes_per_day is not defined
