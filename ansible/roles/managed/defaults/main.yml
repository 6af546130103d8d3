---
millrace_backup_scheduled_dir: /var/backups/millrace
millrace_browser_names: []
millrace_server_certificates: {}
millrace_rotate_force: false
