---
millrace_verify_certificate_days: 30
