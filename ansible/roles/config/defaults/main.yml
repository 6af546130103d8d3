---
millrace_settings: {}
millrace_log_writes_per_day: ""
millrace_log_writes_burst: ""
