---
millrace_settings: {}
