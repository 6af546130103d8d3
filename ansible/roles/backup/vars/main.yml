---
millrace_backup_site_key: >-
  {{ lookup('ansible.builtin.file', millrace_site_dir ~ '/site.key') if (millrace_site_dir ~ '/site.key') is file else '' }}
