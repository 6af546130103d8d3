---
millrace_backup_dir: /var/backups/millrace{{ '-ansible' if millrace_plan.is_managed | default(false) else '' }}
millrace_backup_schedule: ""
millrace_backup_keep: 2
millrace_backup_local: false
millrace_backup_to: "{{ inventory_dir }}/.backups"
millrace_backup_reserve_mib: 512
