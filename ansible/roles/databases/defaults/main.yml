---
millrace_databases: []
millrace_databases_force: false
