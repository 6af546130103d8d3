---
millrace_members_timeout: 14400
millrace_remove_fewer_copies: false
millrace_remove_erase: false
