---
millrace_clients: []
