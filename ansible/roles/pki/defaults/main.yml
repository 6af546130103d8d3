---
millrace_pki_passphrase: ""
millrace_pki_days: 365
millrace_pki_renew_days: 120
millrace_pki_renew: false
millrace_pki_deny: []
