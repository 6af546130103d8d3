---
millrace_service_limits: {}
millrace_service_rejoin: false
