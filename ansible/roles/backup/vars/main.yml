---
millrace_backup_site_key: >-
  {{ lookup('ansible.builtin.file', millrace_site_dir ~ '/site.key') if (millrace_site_dir ~ '/site.key') is file else '' }}
# The hosts that restore shards of a managed site, unless source.yml has chosen several.
millrace_backup_restorers: ["{{ millrace_plan.first }}"]
