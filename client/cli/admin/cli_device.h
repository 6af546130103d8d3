/*
 * cli_device.h - the file system and the kind of device that hold a directory, for the doctor.
 *
 *     /proc/self/mountinfo: the mount of the path --> its device number, or else its source
 *     /sys: a partition --> its disk; device-mapper or RAID --> slaves/; a disk --> device/type
 *
 * Btrfs gives its mounts anonymous device numbers, so its device is found by the name of the
 * source. A card in a USB reader looks like any other USB disk, and is not recognized.
 *
 * `root` is the directory that contains proc, sys and dev: "" except in tests. The functions only
 * read files, retain nothing, and may be called from any thread.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_DEVICE_H
#define CLIENT_CLI_ADMIN_CLI_DEVICE_H

#include <stdbool.h>

struct cli_device_mount {
    unsigned major, minor; /* The device number; major is 0 if it is anonymous. */
    char type[64];         /* The type of the file system, such as "ext4". */
    char source[256];      /* What was mounted, such as "/dev/mmcblk0p2". */
    char options[1024];    /* The options of the file system. */
};

/** Find the mount that contains `path`, which is absolute and has no symbolic links. Returns false
 * if there is none, or if the list of mounts cannot be read. */
bool cli_device_find_mount(const char *root, const char *path, struct cli_device_mount *ret_mount);

/** Returns "SD" or "eMMC" if any device below the mount is of that kind, and otherwise NULL. */
const char *cli_device_flash(const char *root, const struct cli_device_mount *mount);

#endif
