---
millrace_pki_passphrase: ""
# Apple's systems reject server certificates that are valid for more than 825 days, whichever CA has signed them.
millrace_pki_days: 820
millrace_pki_renew_days: "{{ millrace_pki_days | int * 9 // 10 }}"
millrace_pki_renew: false
millrace_pki_deny: []
millrace_pki_aliases: []
