#include "client/cli/setup/cli_directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/admin/cli_device.h"
#include "client/cli/admin/cli_json.h"
#include "client/cli/offline/cli_fsck.h"
#include "client/cli/offline/cli_part.h"
#include "client/cli/offline/cli_target.h"
#include "client/cli/setup/cli_running.h"
#include "client/common/protocol/set_aside.h"
#include "replication/restart/restart_report.h"
#include "storage/disk/dry_disk.h"
#include "storage/disk/twin.h"

#define STAGING "joining-"

enum err cli_directory_save_member(const char *dir, const struct member_file *member)
{
    return member_file_save(cli_machine_path(dir, KEYRING_FOLDER).text, member);
}

/* ---- The survey ------------------------------------------------------------------------------ */

/* Returns the descriptor that holds the node's lock, or -1. */
static int lock(const char *dir, int flags)
{
    int fd = open(cli_machine_path(dir, "lock").text, flags | O_CLOEXEC, 0600);

    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) {
        (void)close(fd);
        errno = EWOULDBLOCK;
        return -1;
    }
    return fd;
}

/* A node without the metadata may have no shard either, so only its log says whose it is. */
static void read_share(const char *dir, const struct site_recovery *command,
                       struct cli_directory *directory)
{
    uint64_t first = site_recovery_keeper(command, 0), node, cluster;
    struct dry_disk dry;

    if (first == 0 ||
        cli_fsck_log_owner(dry_disk_init(&dry, disk_system()), cli_machine_path(dir, "log").text,
                           &node, &cluster) != ERR_OK ||
        node == first)
        return;
    directory->share = site_recovery_share_of(command, cluster, node);
    directory->first_node = first;
}

/* The log has the map of the former site until the node has started, and has committed the new one.
 * `map` is the newest one of the log. */
static void read_restore(const char *dir, const struct site_map *map,
                         struct cli_directory *directory)
{
    struct restart_report *report = calloc(1, sizeof *report);
    struct site_recovery *command = calloc(1, sizeof *command);
    struct bytes buffer = {0};

    if (report != NULL && command != NULL &&
        restart_report_load(disk_system(), dir, &buffer, report) == ERR_OK) {
        bool has_plan = report->plan != RESTART_REPORT_NO_PLAN;
        bool restores =
            report->command.size > 0 &&
            site_recovery_decode(report->command.data, report->command.size, command) == ERR_OK &&
            command->restored;

        directory->is_restored = has_plan || (restores && command->map.node_count == 1 &&
                                              command->map.version >= map->version);
        if (has_plan && restores)
            read_share(dir, command, directory);
    }
    bytes_fini(&buffer);
    free(command);
    free(report);
}

/* Each term of a shard begins with one entry that has no rows. */
static void read_stopped(struct cli_part *part, struct cli_directory *directory)
{
    if (cli_part_find_newest_map(part) != ERR_OK || cli_part_scan(part) != ERR_OK)
        return;
    directory->has_rows = false;
    for (uint32_t group = 1; group < part->group_count; group++)
        directory->has_rows |= part->ends[group].index > part->ends[group].term;
}

static void read_running(const struct cli_machine *machine, struct cli_directory *directory)
{
    json_t *status = cli_running_status(machine);
    const json_t *site = json_object_get(status, "site"),
                 *shards = json_object_get(status, "shards");

    directory->runs_managed = cli_json_flag(json_object_get(status, "tls"), "managed");
    if (site != NULL) {
        directory->site = strtoull(cli_json_string(site, "site_id"), NULL, 16);
        directory->node_count = (uint32_t)json_array_size(json_object_get(site, "nodes"));
    }
    if (directory->runs_managed && cli_running_serves(status))
        directory->keys = KEYRING_MEMBER;
    directory->has_rows = !cli_json_flag(status, "ready");
    for (size_t i = 0; i < json_array_size(shards); i++)
        directory->has_rows |= cli_json_integer(json_array_get(shards, i), "series") > 0 ||
                               cli_json_integer(json_array_get(shards, i), "segments") > 0;
    json_decref(status);
}

static void note_segment(void *found, const char *name)
{
    *(bool *)found |= text_has_suffix(name, ".mrs");
}

/* Segments have rows even if the log is lost, or has fewer entries than terms. */
static bool has_segments(const char *dir)
{
    const struct disk *disk = disk_system();
    bool found = false;

    for (unsigned shard = 0; shard < SITE_GROUPS_MAX - 1 && !found; shard++) {
        char name[32];

        (void)snprintf(name, sizeof name, "shard-%u", shard);
        (void)disk->list(disk->ctx, cli_machine_path(dir, name).text, note_segment, &found);
    }
    return found;
}

/* A log that cannot be read counts as one with rows. */
static void read_log(const char *dir, struct cli_part *part, struct cli_directory *directory)
{
    enum err err = directory->has_log ? cli_part_open(dir, part) : ERR_NOT_FOUND;

    directory->has_rows = err != ERR_NOT_FOUND;
    if (err != ERR_OK)
        return;
    if (!directory->is_running)
        read_stopped(part, directory);
    directory->node = part->node;
    directory->cluster_hash = part->cluster;
    directory->shards = part->group_count - 1;
}

/* `map` is the newest that the log has, and becomes the first one if there is none. */
static enum err read_keys(const char *dir, struct site_map *map, struct cli_directory *directory)
{
    const struct site_node *own;
    struct keyring keyring;
    enum err err = keyring_load(dir, &keyring);

    if (err != ERR_OK)
        return err;
    if (map->version == 0 && keyring.first_map.size > 0)
        err = site_map_decode(keyring.first_map.data, keyring.first_map.size, map);
    own = site_map_node(map, directory->node);
    directory->keys = keyring_state(dir);
    if (own != NULL && memcmp(own->key, keyring.node_hash, sizeof own->key) == 0)
        directory->keys = KEYRING_MEMBER;
    directory->has_new_ca = keyring.founder.size > 0;
    keyring_fini(&keyring);
    return err;
}

/* A directory that is still missing will be on the device of its parent. */
static void find_flash(const char *dir, struct cli_directory *directory)
{
    struct cli_machine_path parent = cli_machine_path(dir, "");
    struct cli_device_mount mount;
    const char *flash = NULL;
    char path[PATH_MAX], *slash;

    while ((slash = strrchr(parent.text, '/')) != NULL && slash != parent.text) {
        *slash = '\0';
        if (realpath(parent.text, path) == NULL)
            continue;
        flash = cli_device_find_mount("", path, &mount) ? cli_device_flash("", &mount) : NULL;
        break;
    }
    (void)snprintf(directory->flash, sizeof directory->flash, "%s", flash != NULL ? flash : "");
}

int cli_directory_survey(const struct cli_machine *machine, const void *input, void *result)
{
    const char *dir = machine->settings.data_dir;
    struct cli_directory *directory = result;
    struct cli_part *part;
    enum err err;
    int fd;

    (void)input;
    if (access(dir, R_OK | W_OK | X_OK) != 0 && errno != ENOENT)
        return CLI_MACHINE_FAIL(machine, "the node's user cannot use %s: %s", dir, strerror(errno));
    part = calloc(1, sizeof *part);
    if (part == NULL)
        return CLI_MACHINE_FAIL(machine, "out of memory");
    fd = lock(dir, O_RDONLY);
    directory->is_running = fd < 0 && errno == EWOULDBLOCK;
    if (fd >= 0)
        (void)close(fd);
    directory->is_half_aside = cli_part_has_name(dir, SET_ASIDE_PARTIAL);
    directory->has_log = cli_part_has_name(dir, "log");
    find_flash(dir, directory);
    read_log(dir, part, directory);
    if (directory->has_log)
        read_restore(dir, &part->map, directory);
    if (directory->is_running)
        read_running(machine, directory);
    directory->has_rows |= has_segments(dir);
    err = directory->is_half_aside || directory->keys == KEYRING_MEMBER
              ? ERR_OK
              : read_keys(dir, &part->map, directory);
    if (directory->keys != KEYRING_NONE &&
        member_file_load(cli_machine_path(dir, KEYRING_FOLDER).text, &directory->member) != ERR_OK)
        directory->member = (struct member_file){0};
    if (directory->site == 0) {
        directory->site = part->map.site;
        directory->node_count = part->map.node_count;
    }
    free(part);
    if (err == ERR_CORRUPT && !machine->options.set_aside)
        return CLI_MACHINE_FAIL(machine, "%s; --set-aside starts afresh", err_detail());
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT ? CLI_OK : cli_machine_report(machine, err);
}

/* ---- Changes --------------------------------------------------------------------------------- */

static enum err failed(const char *path)
{
    return err_set(ERR_IO, "%s: %s", path, strerror(errno));
}

static enum err sync_dir(const char *dir)
{
    return disk_system()->sync_dir(disk_system()->ctx, dir);
}

enum err cli_directory_make(const char *dir)
{
    if (mkdir(dir, 0700) != 0)
        return errno == EEXIST ? ERR_OK : failed(dir);
    return sync_dir(cli_machine_path(dir, "..").text);
}

static int is_old(const struct dirent *entry)
{
    const char *name = entry->d_name;

    return name[0] != '.' && strcmp(name, "lock") != 0 && strcmp(name, "lost+found") != 0 &&
           !text_starts_with(name, STAGING) && !text_starts_with(name, SET_ASIDE);
}

static enum err move_contents(const char *dir, const char *to)
{
    struct dirent **entries;
    int count = scandir(dir, &entries, is_old, alphasort);
    enum err err = ERR_OK;

    if (count < 0)
        return failed(dir);
    for (int i = 0; i < count; i++) {
        struct cli_machine_path from = cli_machine_path(dir, entries[i]->d_name);

        if (err == ERR_OK && rename(from.text, cli_machine_path(to, entries[i]->d_name).text) != 0)
            err = failed(from.text);
        free(entries[i]);
    }
    free((void *)entries);
    if (err == ERR_OK)
        err = sync_dir(to);
    return err == ERR_OK ? sync_dir(dir) : err;
}

static enum err set_aside(const char *dir)
{
    struct cli_machine_path partial = cli_machine_path(dir, SET_ASIDE_PARTIAL);
    enum err err = cli_directory_make(partial.text);
    unsigned number = 0;
    char name[32];

    do
        (void)snprintf(name, sizeof name, SET_ASIDE "-%u", ++number);
    while (cli_part_has_name(dir, name));
    if (err == ERR_OK)
        err = move_contents(dir, partial.text);
    if (err == ERR_OK && rename(partial.text, cli_machine_path(dir, name).text) != 0)
        err = failed(partial.text);
    if (err != ERR_OK)
        return err;
    printf("The node's earlier files are now in %s/%s. Delete them once you no longer need them.\n",
           dir, name);
    return sync_dir(dir);
}

enum err cli_directory_forget_site(const struct cli_machine *machine)
{
    const char *membership = machine->settings.membership_file;

    if (unlink(membership) != 0 && access(membership, F_OK) == 0)
        return err_set(ERR_IO, "cannot remove %s", membership);
    return ERR_OK;
}

enum err cli_directory_set_aside(const struct cli_machine *machine)
{
    const char *dir = machine->settings.data_dir;
    int fd = lock(dir, O_RDWR | O_CREAT);
    enum err err = ERR_OK;

    if (fd < 0)
        return errno == EWOULDBLOCK ? err_set(ERR_BUSY, "a node is running in %s; stop it", dir)
                                    : failed(dir);
    if (cli_part_has_name(dir, "log") || cli_part_has_name(dir, "epoch") ||
        cli_part_has_name(dir, KEYRING_FOLDER) || cli_part_has_name(dir, SET_ASIDE_PARTIAL))
        err = set_aside(dir);
    if (err == ERR_OK)
        err = cli_directory_forget_site(machine);
    (void)close(fd);
    return err;
}

struct cli_machine_path cli_directory_staging(const struct cli_machine *machine,
                                              struct invitation_id id)
{
    char name[sizeof STAGING + sizeof id.text];

    (void)snprintf(name, sizeof name, STAGING "%s", id.text);
    return cli_machine_path(machine->settings.data_dir, name);
}

void cli_directory_drop_stagings(const struct cli_machine *machine)
{
    DIR *dir = opendir(machine->settings.data_dir);

    if (dir == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(dir)) != NULL;)
        if (text_starts_with(entry->d_name, STAGING))
            cli_target_remove(cli_machine_path(machine->settings.data_dir, entry->d_name).text);
    (void)closedir(dir);
}
