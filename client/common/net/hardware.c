#include "client/common/net/hardware.h"

#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/common/net/keyring.h"
#include "storage/base/types.h"
#include "storage/disk/file.h"

enum { LINE_SIZE = 17, TEXT_MAX = HARDWARE_PARTS_MAX * LINE_SIZE, VALUE_MAX = 128 };

/* A value that cannot be read is empty. */
static void read_value(const char *folder, const char *name, char ret_value[VALUE_MAX])
{
    char path[2 * PATH_MAX];
    FILE *file;

    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    file = fopen(path, "re");
    if (file == NULL || fgets(ret_value, VALUE_MAX, file) == NULL)
        ret_value[0] = '\0';
    if (file != NULL)
        (void)fclose(file);
    ret_value[strcspn(ret_value, "\n")] = '\0';
}

/* Firmware that has no value reports zeros. */
static void add_part(struct hardware *hardware, const char *value)
{
    uint64_t hash = key_hash(value, strlen(value));

    if (value[strspn(value, "0:")] == '\0')
        return;
    for (uint32_t at = 0; at < hardware->count; at++) {
        uint64_t known = hardware->parts[at];

        hardware->parts[at] = known < hash ? known : hash;
        hash = known < hash ? hash : known;
    }
    if (hardware->count < HARDWARE_PARTS_MAX)
        hardware->parts[hardware->count++] = hash;
}

/* Bridges and tunnels have no device, and the type 0 means that an address is permanent. */
static void add_interface(struct hardware *hardware, const char *all, const char *name)
{
    char folder[PATH_MAX], device[PATH_MAX + 8], value[VALUE_MAX];

    if (snprintf(folder, sizeof folder, "%s/%s", all, name) >= (int)sizeof folder)
        return;
    (void)snprintf(device, sizeof device, "%s/device", folder);
    read_value(folder, "addr_assign_type", value);
    if (access(device, F_OK) != 0 || strcmp(value, "0") != 0)
        return;
    read_value(folder, "address", value);
    add_part(hardware, value);
}

struct hardware hardware_read(const char *root)
{
    struct hardware hardware = {0};
    char all[PATH_MAX], serial[VALUE_MAX];
    DIR *dir;

    read_value(root, "sys/firmware/devicetree/base/serial-number", serial);
    add_part(&hardware, serial);
    (void)snprintf(all, sizeof all, "%s/sys/class/net", root);
    dir = opendir(all);
    if (dir == NULL)
        return hardware;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        add_interface(&hardware, all, entry->d_name);
    (void)closedir(dir);
    return hardware;
}

static void format_line(uint64_t part, char ret_line[LINE_SIZE + 1])
{
    (void)snprintf(ret_line, LINE_SIZE + 1, "%016" PRIx64 "\n", part);
}

static bool is_record(const char *text, size_t size)
{
    for (size_t at = 0; at < size; at += LINE_SIZE)
        if (strspn(text + at, "0123456789abcdef") != LINE_SIZE - 1 ||
            text[at + LINE_SIZE - 1] != '\n')
            return false;
    return size > 0;
}

enum hardware_match hardware_compare(const struct hardware *hardware, const char *data_dir)
{
    char path[PATH_MAX], line[LINE_SIZE + 1];
    enum hardware_match match;
    uint8_t *text;
    size_t size;

    if (hardware->count == 0)
        return HARDWARE_UNKNOWN;
    (void)snprintf(path, sizeof path, "%s/" KEYRING_FOLDER "/" HARDWARE_FILE, data_dir);
    if (disk_read_all(disk_system(), path, TEXT_MAX, &text, &size) != ERR_OK)
        return HARDWARE_UNRECORDED;
    match = is_record((const char *)text, size) ? HARDWARE_DIFFERENT : HARDWARE_UNRECORDED;
    for (uint32_t at = 0; at < hardware->count && match == HARDWARE_DIFFERENT; at++) {
        format_line(hardware->parts[at], line);
        if (strstr((const char *)text, line) != NULL)
            match = HARDWARE_SAME;
    }
    free(text);
    return match;
}

enum err hardware_record(const struct hardware *hardware, const char *data_dir)
{
    char folder[PATH_MAX], text[TEXT_MAX + 1] = "";

    for (size_t at = 0; at < hardware->count; at++)
        format_line(hardware->parts[at], text + at * LINE_SIZE);
    (void)snprintf(folder, sizeof folder, "%s/" KEYRING_FOLDER, data_dir);
    return disk_replace(disk_system(), folder, HARDWARE_FILE, text, strlen(text));
}
