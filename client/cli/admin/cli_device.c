#include "client/cli/admin/cli_device.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/cgroup.h"

enum { STACK_DEPTH_MAX = 8 }; /* Devices on top of each other, as in LVM on LUKS on RAID. */

static bool join(const char *dir, const char *name, char path[PATH_MAX])
{
    return snprintf(path, PATH_MAX, "%s/%s", dir, name) < PATH_MAX;
}

static FILE *open_in(const char *dir, const char *name)
{
    char path[PATH_MAX];

    return join(dir, name, path) ? fopen(path, "re") : NULL;
}

/* ---- Mounts -------------------------------------------------------------------------------- */

static bool contains(const char *dir, const char *path)
{
    size_t size = strlen(dir);

    return strcmp(dir, "/") == 0 ||
           (strncmp(dir, path, size) == 0 && (path[size] == '/' || path[size] == '\0'));
}

/* A line is "ID PARENT MAJOR:MINOR ROOT PATH OPTIONS TAG... - TYPE SOURCE OPTIONS". */
static bool parse_mount(const char *line, struct cli_device_mount *mount, char point[PATH_MAX])
{
    const char *end = strstr(line, " - ");

    if (end == NULL ||
        sscanf(line, "%*d %*d %u:%u %*s %4095s", &mount->major, &mount->minor, point) != 3 ||
        sscanf(end, " - %63s %255s %1023s", mount->type, mount->source, mount->options) < 2)
        return false;
    cgroup_unescape_mount(point);
    cgroup_unescape_mount(mount->source);
    return true;
}

bool cli_device_find_mount(const char *root, const char *path, struct cli_device_mount *ret_mount)
{
    FILE *file = open_in(root, "proc/self/mountinfo");
    char *line = NULL;
    size_t capacity = 0, longest = 0;

    if (file == NULL)
        return false;
    while (getline(&line, &capacity, file) > 0) {
        struct cli_device_mount mount = {0};
        char point[PATH_MAX];

        /* Of two mounts at one place, the later one hides the earlier one. */
        if (parse_mount(line, &mount, point) && contains(point, path) && strlen(point) >= longest) {
            longest = strlen(point);
            *ret_mount = mount;
        }
    }
    free(line);
    (void)fclose(file);
    return longest > 0;
}

/* ---- Devices ------------------------------------------------------------------------------- */

/* Read the first word of an attribute in sysfs. */
static bool read_attribute(const char *device, const char *name, char word[16])
{
    FILE *file = open_in(device, name);
    bool found = file != NULL && fscanf(file, "%15s", word) == 1;

    if (file != NULL)
        (void)fclose(file);
    return found;
}

/* The MMC bus calls a card "MMC", "SD" or "SDcombo". SCSI has the same attribute, with a number. */
static const char *card_of(const char *disk)
{
    char type[16];

    if (!read_attribute(disk, "device/type", type))
        return NULL;
    if (strcmp(type, "MMC") == 0)
        return "eMMC";
    return strcmp(type, "SD") == 0 || strcmp(type, "SDcombo") == 0 ? "SD" : NULL;
}

/* `device` is the directory of a block device in sysfs. */
static const char *flash_below(const char *device, unsigned depth)
{
    char disk[PATH_MAX], slaves[PATH_MAX], slave[PATH_MAX], number[16];
    const struct dirent *entry;
    const char *flash;
    DIR *list;

    if (depth > STACK_DEPTH_MAX ||
        !join(device, read_attribute(device, "partition", number) ? ".." : ".", disk))
        return NULL;
    flash = card_of(disk);
    if (flash != NULL || !join(disk, "slaves", slaves) || (list = opendir(slaves)) == NULL)
        return flash;
    while (flash == NULL && (entry = readdir(list)) != NULL) {
        if (entry->d_name[0] != '.' && join(slaves, entry->d_name, slave))
            flash = flash_below(slave, depth + 1);
    }
    (void)closedir(list);
    return flash;
}

const char *cli_device_flash(const char *root, const struct cli_device_mount *mount)
{
    char path[PATH_MAX], target[PATH_MAX];
    const char *source = mount->source;

    if (mount->major != 0) {
        (void)snprintf(path, sizeof path, "%s/sys/dev/block/%u:%u", root, mount->major,
                       mount->minor);
        return flash_below(path, 0);
    }
    if (strncmp(source, "/dev/", strlen("/dev/")) != 0)
        return NULL;
    /* A name such as /dev/mapper/data is a link to the kernel's name of the device. */
    if (join(root, source + 1, path) && realpath(path, target) != NULL)
        source = target;
    (void)snprintf(path, sizeof path, "%s/sys/class/block/%.255s", root, strrchr(source, '/') + 1);
    return flash_below(path, 0);
}
