---
- name: Install the load generator
  ansible.builtin.include_role:
    name: install
  vars:
    millrace_install_package: millrace-loadgen

# The token never leaves the machine.
- name: Load
  ansible.builtin.shell: |
    set -eu
    name=millrace-loadtest
    admin() { MILLRACE_TOKEN= millrace "$@" --node {{ millrace_socket }}; }
    clean() { admin db drop $name || true; admin role drop $name || true; } </dev/null >/dev/null 2>&1
    databases=$(admin db list --json)
    case $databases in *\"$name\"*)
      echo "The database $name exists. If an interrupted load test left it, run: millrace db drop $name" >&2
      exit 1
    esac
    trap clean EXIT
    admin db create $name >/dev/null
    {% if millrace_has_tls %}
    admin role set $name reader,writer --db $name >/dev/null
    MILLRACE_TOKEN=$(admin token add $name)
    export MILLRACE_TOKEN
    {% endif %}
    millrace-loadgen --nodes 127.0.0.1:7400 --db $name --quiet {{ millrace_loadgen_options }}
  register: millrace_loadgen_run
  changed_when: true
  failed_when: millrace_loadgen_run.rc != 0 or '  errors ' in millrace_loadgen_run.stdout
  when: not ansible_check_mode

- name: Result
  ansible.builtin.debug:
    msg: "{{ millrace_loadgen_run.stdout_lines }}"
  when: not ansible_check_mode
