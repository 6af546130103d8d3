---
- name: The controller has the folder of the site
  ansible.builtin.import_role: {name: pki, tasks_from: issuer, rolespec_validate: false}

- name: Clients that the site knows
  ansible.builtin.command: millrace role list --json --node {{ millrace_socket }}
  register: millrace_access_list
  changed_when: false
  check_mode: false

# Release 0.14.0 has no options that lift a restriction, and lifts whatever is not named.
- name: Options of the command
  ansible.builtin.command: millrace role --help
  register: millrace_access_help
  changed_when: false
  check_mode: false

# The list may have a client for each device, so it is parsed only once.
- name: Those that the inventory names
  ansible.builtin.set_fact:
    millrace_access_known: >-
      {{ (millrace_access_list.stdout | from_json).clients
         | selectattr('name', 'in', millrace_access_wanted | map(attribute='name') | list) | list }}

- name: Roles and limits
  ansible.builtin.command: "{{ '/bin/true' if ansible_check_mode else set_it if item.roles else drop_it }}"
  loop: "{{ millrace_access_wanted }}"
  loop_control:
    label: "{{ item.name }}"
  changed_when: true
  check_mode: false
  when: >-
    item.roles | sort != millrace_access_now.roles | sort
    or item.roles | length > 0 and (databases | sort != millrace_access_now.databases | sort or limits != millrace_access_now.limits
                                    or item.tag | default('') != millrace_access_now.tag | default(''))
  vars:
    databases: "{{ item.databases | default([]) }}"
    limits: "{{ millrace_access_no_limits | combine(item.limits | default({})) }}"
    can_lift: "{{ '--no-tag' in millrace_access_help.stdout }}"
    drop_it: millrace role drop {{ item.name | quote }} --node {{ millrace_socket }}
    set_it: >-
      millrace role set {{ item.name | quote }} {{ item.roles | join(',') }} --node {{ millrace_socket }}
      {% for name in databases %} --db {{ name | quote }}{% endfor %}
      {% if can_lift | bool and databases | length == 0 %} --all-databases{% endif %}
      {% if item.tag is defined %} --tag {{ item.tag | quote }}{% elif can_lift | bool %} --no-tag{% endif %}
      {% for name, value in limits.items() %} --{{ name | replace('_', '-') }} {{ value }}{% endfor %}

- name: Tokens
  ansible.builtin.include_tasks: token.yml
  loop: "{{ millrace_access_wanted }}"
  loop_control:
    label: "{{ item.name }}"
  when:
    - item.roles | length > 0 and item.token | default(true) | bool and not ansible_check_mode
    - millrace_access_file is not file

- name: Forget the tokens of removed clients
  ansible.builtin.file:
    path: "{{ millrace_access_file }}"
    state: absent
  loop: "{{ millrace_access_wanted }}"
  loop_control:
    label: "{{ item.name }}"
  delegate_to: localhost
  become: false
  when: item.roles | length == 0 and millrace_access_file is file
