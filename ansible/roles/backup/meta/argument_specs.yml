---
argument_specs:
  main:
    short_description: Lets a node back itself up by a timer
    description: Each backup is verified by reading. Older ones are removed only after that.
    options:
      millrace_backup_dir: &dir
        type: path
        description: >-
          Where root keeps backups on the node. On the file system of the data, segments are hard links. Without it,
          C(/var/backups/millrace), or in a managed site C(/var/backups/millrace-ansible).
      millrace_backup_schedule:
        type: str
        default: ""
        description: When, in the words of systemd's C(OnCalendar), as C(daily). Empty means never.
      millrace_backup_keep:
        type: int
        default: 2
        description: How many backups of the timer, or of C(millrace_backup_every), stay.
      millrace_backup_local:
        type: bool
        default: false
        description: >-
          Backups of the timer have only the shards of their node, and cannot restore the site on their own. Otherwise
          they fetch the other shards.
  fetch:
    short_description: Makes a backup now, and brings it to the controller as an archive
    description: If no node has every shard, that is one part. The playbook C(backup) fetches them all.
    options:
      millrace_backup_dir: *dir
      millrace_backup_to:
        type: path
        description: The folder on the controller. Without it, C(.backups) beside the inventory.
      millrace_backup_reserve_mib: &reserve
        type: int
        default: 512
        description: The space that a backup or restore must leave free, in MiB, so that the node can go on writing.
  unpack:
    short_description: Brings an archive to the node, and proves that the node can start with it
    description: >-
      It prepares the new data directory in C(millrace_backup_dir), and neither stops the running node nor changes its
      data. If any host of the site fails, all of them remove what they have prepared, and fail.
    options:
      millrace_backup_dir: *dir
      millrace_backup_reserve_mib: *reserve
      millrace_restore_from:
        type: str
        required: true
        description: >-
          The archive on the controller, or the folder of a backup in parts. For a managed site also the directory of a
          backup on the controller, C(scheduled) for the newest scheduled backup on its hosts, or C(hosts:PATH) for a
          backup or a folder of parts that the hosts can read.
      millrace_restore_via_controller:
        type: bool
        description: Let the newest scheduled backup travel through the controller, if the first host cannot read it.
      millrace_restore_split:
        type: int
        description: >-
          The number of shards of the restored site, a multiple of the backup's. A site that is not managed also needs
          it as C(cluster.shards) in C(millrace_settings).
      millrace_restore_without_key:
        type: bool
        description: Restore a managed site although the controller lacks its C(site.key). It loses its CA and secrets.
  erase:
    short_description: Stops the node and erases its data, once C(unpack) has succeeded
    options:
      millrace_backup_dir: *dir
      millrace_restore_erase:
        type: bool
        description: Permits erasing the data that the machine has. A managed site only sets it aside.
  restore:
    short_description: Moves the prepared data into the node's empty data directory
    options:
      millrace_backup_dir: *dir
