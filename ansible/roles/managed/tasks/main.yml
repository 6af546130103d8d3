---
- name: Managed site
  when: millrace_is_managed
  block:
    # Before init and join, which give it its client.
    - name: Gateway package
      ansible.builtin.import_tasks: gateway.yml

    - name: Folder of scheduled backups
      ansible.builtin.file:
        path: "{{ millrace_backup_scheduled_dir }}"
        state: directory
        owner: millrace
        group: millrace
        mode: "0700"
      when:
        - millrace_backup_every is defined and not millrace_blank
        - millrace_common_look.files[millrace_backup_scheduled_dir] | default('') != 'millrace millrace 0700'

    - name: Found the site, or bring the node up to date
      millrace_member:
        step: "{{ 'found' if millrace_plan.is_new or millrace_machine.founding else 'refresh' }}"
        folder: "{{ millrace_site_dir }}"
        name: "{{ millrace_machine.member.name | default(millrace_site) }}"
        host: "{{ millrace_own_address }}"
        shards: >-
          {{ millrace_settings.cluster.shards
             | default([4, millrace_nodes | rejectattr('absent') | rejectattr('arbiter') | list | length] | max) }}
        peers: "{{ millrace_nodes | rejectattr('absent') | map(attribute='host') | reject('eq', millrace_own_address) | list }}"
        timeout: "{{ millrace_cluster_timeout | default(omit) }}"
      when:
        - inventory_hostname in millrace_plan.members and inventory_hostname not in millrace_plan.empty
        - millrace_state != 'absent'

    - name: Keep the key
      ansible.builtin.import_tasks: export.yml
