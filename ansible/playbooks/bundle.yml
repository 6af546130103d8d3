---
# Gathers what bare machines without a network need, in an archive beside the packages of Millrace. It runs on the
# controller, which needs apt and a mirror of the hosts' distribution.
#
#     ansible-playbook playbooks/bundle.yml -e release=bookworm -e arch=arm64
#
# With -e sql=true it also has PostgreSQL, for millrace_sql_databases.
- name: Packages for machines without a network
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    releases: {bookworm: debian-12, trixie: debian-13, noble: ubuntu-24.04}
    postgresql: {bookworm: 15, trixie: 17, noble: 16}
    packages: "{{ millrace_packages | default(playbook_dir ~ '/../../build/packages') }}"
    archive: "{{ packages }}/{{ releases[release | default('bookworm')] }}_{{ arch | default('amd64') }}.tar"
  tasks:
    - name: Fetch what Millrace and the roles depend on
      ansible.builtin.script:
        cmd: >-
          bundle.sh {{ release | default('bookworm') }} {{ arch | default('amd64') }} '{{ packages }}' '{{ archive }}'
          {{ postgresql[release | default('bookworm')] if sql | default(false) | bool else '' }}
      register: bundle
      changed_when: "'unchanged' not in bundle.stdout"
      when: not ansible_check_mode

    - name: Archive
      ansible.builtin.debug:
        msg: "{{ bundle.stdout | default('Nothing is fetched in check mode.') }}"
