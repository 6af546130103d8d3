---
- name: Each uplink names its center or its address
  ansible.builtin.assert:
    that:
      - uplink.name | default('') | string is match('[A-Za-z0-9._-]{1,64}$') and uplink.database is defined
      - uplink.to is defined or uplink.center is defined
      - uplink.center is not defined or uplink.center in centers and uplink.tag is not defined and uplink.token is not defined
    fail_msg: >-
      Entry {{ item + 1 }} of millrace_uplinks is invalid. It needs a name of letters, digits, '.', '_' and '-', a
      database, and either "to" or "center". A center is the group of another site ({{ centers | join(', ') }}), and
      decides the tag and the token itself.
    quiet: true
  # The entries are not the items, because a failure would print their tokens.
  loop: "{{ range(millrace_uplinks | length) | list }}"
  vars:
    uplink: "{{ millrace_uplinks[item] }}"
    centers: "{{ groups | select('match', '^site_') | reject('eq', millrace_site_group) | list }}"

- name: No address of an uplink has a password
  ansible.builtin.assert:
    that: millrace_uplinks[item].to | default('') | string is not search('://[^/]*@|[?&]p=')
    fail_msg: >-
      Entry {{ item + 1 }} of millrace_uplinks has credentials in its URL, which all users of the host could read in
      gateway.yaml. Move them to the keys "user" and "token".
    quiet: true
  loop: "{{ range(millrace_uplinks | length) | list }}"

- name: The site can run its uplinks
  ansible.builtin.assert:
    that: millrace_has_tls or not millrace_gateway_uplinks | selectattr('source') | list
    fail_msg: >-
      Site {{ millrace_site }} cannot run uplinks. They need TLS at the site if the center has TLS. Change
      millrace_tls_mode, or remove millrace_uplinks.
    quiet: true
  when: millrace_uplinks | length > 0

- name: The centers of a managed site have TLS
  ansible.builtin.assert:
    that: hostvars[groups[item][0]].millrace_tls_mode | default('demand') == 'demand'
    fail_msg: The uplinks of a managed site need a center that requires TLS. Remove millrace_tls_mode from {{ item }}.
    quiet: true
  loop: "{{ millrace_uplinks | map(attribute='center', default='') | select('in', groups) | list if millrace_is_managed else [] }}"

- name: Each OPC UA server has a name, and keeps its password out of gateway.yaml
  ansible.builtin.assert:
    that:
      - server.name | default('') | string is match('[A-Za-z0-9._-]{1,64}$')
      - "'@' not in server.url | default('') | string"
      - server.password is not defined or server.password is string and server.password_file is not defined
    fail_msg: >-
      Entry {{ item + 1 }} of millrace_gateway.opcua is invalid. It needs a name of letters, digits, '.', '_' and '-',
      and a URL without credentials. Its password is either a quoted text in "password", or in a "password_file".
    quiet: true
  loop: "{{ range(millrace_gateway.opcua | default([], true) | length) | list }}"
  vars:
    server: "{{ millrace_gateway.opcua[item] }}"
