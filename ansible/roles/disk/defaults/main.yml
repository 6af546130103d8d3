---
millrace_disk_device: ""
millrace_disk_type: ext4
