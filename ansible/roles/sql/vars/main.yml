---
millrace_sql_versions: {debian 12: 15, ubuntu 24.04: 16, debian 13: 17, ubuntu 26.04: 18}
