---
argument_specs:
  main:
    short_description: Lets a node back itself up by a timer
    description: Each backup is verified by reading. Older ones are removed only after that.
    options:
      millrace_backup_dir: &dir
        type: path
        default: /var/backups/millrace
        description: Where the node keeps backups. On the file system of the data, segments are hard links.
      millrace_backup_schedule:
        type: str
        default: ""
        description: When, in the words of systemd's C(OnCalendar), as C(daily). Empty means never.
      millrace_backup_keep:
        type: int
        default: 2
        description: How many backups of the timer stay.
  fetch:
    short_description: Makes a backup now, and brings it to the controller as an archive
    options:
      millrace_backup_dir: *dir
      millrace_backup_to:
        type: path
        description: The folder on the controller. Without it, C(.backups) beside the inventory.
  unpack:
    short_description: Brings an archive to the node, and verifies it there
    options:
      millrace_backup_dir: *dir
      millrace_restore_from:
        type: path
        required: true
        description: The archive on the controller.
  restore:
    short_description: Makes the node's data from what was unpacked
    options:
      millrace_backup_dir: *dir
