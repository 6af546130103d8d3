---
# The node notes on its disk that it rejoins, so later starts need no option.
- name: Start once with --rejoin
  ansible.builtin.shell: |
    set -eu
    folder=/run/systemd/system/millraced.service.d
    trap 'rm -f $folder/rejoin.conf; systemctl daemon-reload' EXIT
    mkdir -p $folder
    printf '%s\n' '[Service]' ExecStart= \
      'ExecStart=/usr/bin/millraced --config /etc/millrace/millraced.yaml --rejoin' >$folder/rejoin.conf
    systemctl daemon-reload
    systemctl start millraced
  changed_when: true
