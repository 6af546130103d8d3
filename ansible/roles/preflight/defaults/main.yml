---
millrace_preflight_memory_mib: 400
millrace_preflight_disk_mib: 6000
millrace_preflight_clock_spread_s: 30
millrace_preflight_may_be_empty: false
millrace_preflight_restores: false
millrace_pki_lost: false
