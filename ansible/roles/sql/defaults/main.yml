---
millrace_sql_databases: []
millrace_sql_listen: 0.0.0.0
millrace_sql_port: 5433
