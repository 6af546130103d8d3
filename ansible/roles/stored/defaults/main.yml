---
millrace_stored_settings: {}
millrace_stored_documents: {}
millrace_stored_secrets: {}
millrace_stored_force: false
