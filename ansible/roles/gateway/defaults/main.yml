---
millrace_gateway: {}
