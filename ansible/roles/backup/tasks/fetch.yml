---
# With the parameter `scheduled`, it fetches that existing backup instead of making one.
- name: Folder on the controller
  ansible.builtin.file:
    path: "{{ millrace_backup_to }}/{{ millrace_site_group }}"
    state: directory
    mode: "0700"
  delegate_to: localhost
  become: false

- name: Keep the folder out of git
  ansible.builtin.copy:
    content: "*\n"
    dest: "{{ millrace_backup_to }}/.gitignore"
    force: false
    mode: "0600"
  delegate_to: localhost
  become: false

- name: Backup
  when: not ansible_check_mode
  vars:
    folder: "{{ millrace_backup_dir }}/.millrace-outgoing"
    # A conversion copies each stopped node, since any of them may be the one with the last rows of a shard.
    converts: "{{ millrace_common_converts | default(false) }}"
    parts: "{{ millrace_mates if converts else millrace_plan.backup_parts | map(attribute='host') | list }}"
    is_part: "{{ parts | length > 1 and inventory_hostname in parts and scheduled is not defined }}"
    shards: "{{ millrace_plan.backup_parts[parts.index(inventory_hostname)].shards if is_part and not converts else [] }}"
    archive: >-
      {{ millrace_backup_name | default(now(utc=true, fmt='%Y-%m-%dT%H%M%SZ'))
         ~ ('/part-%02d' % (parts.index(inventory_hostname) + 1) if is_part else '') }}.tar.gz
  block:
    # Ansible reads a file of another user into memory, whole. So the archive belongs to the user who logs in.
    - name: Who logs in
      ansible.builtin.command: id --user
      register: millrace_backup_user
      changed_when: false
      become: false

    # Segments hardly compress. On the file system of the data, their copy consists of hard links.
    - name: Copy, verify, pack  # noqa: risky-shell-pipe
      ansible.builtin.shell: |
        set -eu
        rm -rf {{ folder | quote }}
        install -d -m 0711 {{ folder | quote }}
        chmod go+x {{ millrace_backup_dir | quote }}
        cd {{ folder | quote }}
        {% if scheduled is defined %}
        needed=$(du --summarize --block-size=1M {{ scheduled | quote }} | cut -f 1)
        {% else %}
        needed=$(du --total --summarize --block-size=1M 2>/dev/null \
          {% for shard in shards or ['*'] %} /var/lib/millrace/shard-{{ shard }}{% endfor %} |
          sed -n '$s/\s.*//p')
        [ "$(stat --format %d .)" = "$(stat --format %d /var/lib/millrace/)" ] || needed=$((2 * needed))
        {% endif %}
        free=$(($(df --block-size=1M --output=avail . | sed 1d)))
        if [ "$free" -lt $((needed + {{ millrace_backup_reserve_mib }})) ]; then
          echo "The backup needs $needed MiB and leaves {{ millrace_backup_reserve_mib }} MiB free, but $PWD has $free MiB." \
            "Free some space, or set millrace_backup_dir to another disk." >&2
          exit 1
        fi
        umask 077
        {% if scheduled is defined %}
        runuser -u millrace -- tar -c --use-compress-program 'gzip -1' -C {{ scheduled | quote }} . >backup.tar.gz
        {% else %}
        millrace backup --node {{ millrace_socket }} \
          {{ '--local' if converts else '--shards=' ~ shards | join(',') if is_part else '' }} /var/lib/millrace copy
        tar -c --use-compress-program 'gzip -1' -f backup.tar.gz -C copy .
        {% endif %}
        chown {{ millrace_backup_user.stdout }} backup.tar.gz
      register: millrace_backup_made
      changed_when: true

    - name: Bring it to the controller
      ansible.builtin.fetch:
        src: "{{ folder }}/backup.tar.gz"
        dest: "{{ millrace_backup_to }}/{{ millrace_site_group }}/{{ archive }}"
        flat: true
      register: millrace_backup_fetched
      become: false

    - name: Archive
      ansible.builtin.debug:
        msg: "{{ millrace_backup_fetched.dest }}{{ millrace_backup_made.stdout | regex_replace('^copy', '') }}"
  always:
    - name: Free the space on the node
      ansible.builtin.file:
        path: "{{ folder }}"
        state: absent
