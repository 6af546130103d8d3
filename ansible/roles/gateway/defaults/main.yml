---
millrace_gateway: {}
millrace_uplinks: []
