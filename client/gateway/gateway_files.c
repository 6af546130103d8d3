#include "client/gateway/gateway_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/disk/file.h"

enum { PATH_SIZE_MAX = 1024 };

/* It ends with a slash, or is empty. */
static struct slice folder_of(const char *path)
{
    const char *slash = strrchr(path, '/');

    return (struct slice){path, slash != NULL ? (size_t)(slash + 1 - path) : 0};
}

/* ---- Packing ------------------------------------------------------------------------------- */

static enum err pack_file(struct slice folder, const char *path, struct bytes *out)
{
    bool is_inside = strncmp(path, folder.data, folder.size) == 0;
    struct stat status;
    uint8_t *bytes;
    size_t size;
    enum err err;

    if (stat(path, &status) == 0 ? !S_ISREG(status.st_mode) : errno == ENOENT)
        return ERR_OK;
    err = disk_read_all(disk_system(), path, GATEWAY_FILES_SIZE_MAX, &bytes, &size);
    if (err != ERR_OK)
        return err;
    bytes_put_slice(out, slice_from_text(is_inside ? path + folder.size : path));
    bytes_put_string(out, bytes, size);
    explicit_bzero(bytes, size);
    free(bytes);
    if (out->size > GATEWAY_FILES_SIZE_MAX)
        return err_set(ERR_TOO_LARGE, "they exceed %d KiB", GATEWAY_FILES_SIZE_MAX >> 10);
    return out->failed ? err_set(ERR_NO_MEMORY, "no memory for %s", path) : ERR_OK;
}

static bool is_repeat(const char *first, const char *path)
{
    while (first < path && strcmp(first, path) != 0)
        first += strlen(first) + 1;
    return first < path;
}

enum err gateway_files_pack(const struct gateway_config *config, struct bytes *out)
{
    const struct opcua_identity *identity = config->opcua.identity;
    struct slice folder = folder_of(config->path);
    struct bytes list = {0};
    enum err err = ERR_OK;

    if (!gateway_config_has_sources(config))
        return ERR_OK;
    bytes_put(&list, config->files.data, config->files.size);
    if (config->opcua.count > 0) { /* Its files have default names. */
        bytes_put(&list, identity->cert_path, strlen(identity->cert_path) + 1);
        bytes_put(&list, identity->key_path, strlen(identity->key_path) + 1);
    }
    if (list.failed)
        err = err_set(ERR_NO_MEMORY, "no memory for a list of files");
    bytes_put_u8(out, GATEWAY_FILES_VERSION);
    for (size_t at = 0; at < list.size && err == ERR_OK;) {
        const char *path = (const char *)list.data + at;

        if (!is_repeat((const char *)list.data, path))
            err = pack_file(folder, path, out);
        at += strlen(path) + 1;
    }
    bytes_fini(&list);
    if (err == ERR_OK) {
        size_t size = out->size;

        err = pack_file(folder, config->path, out);
        if (err == ERR_OK && out->size == size)
            err = err_set(ERR_IO, "%s is not a regular file", config->path);
    }
    return err;
}

/* ---- Unpacking ----------------------------------------------------------------------------- */

enum err gateway_files_check(struct slice files)
{
    struct reader reader = reader_on(files.data, files.size);

    if (reader_u8(&reader) > GATEWAY_FILES_VERSION)
        return err_set(ERR_VERSION, "a later release has saved the files; upgrade the gateway");
    do {
        struct slice path = reader_slice(&reader, PATH_SIZE_MAX);

        (void)reader_slice(&reader, GATEWAY_FILES_SIZE_MAX);
        reader.bad |= path.size == 0;
        for (size_t i = 0; i < path.size; i++)
            reader.bad |= (unsigned char)path.data[i] < ' ';
    } while (!reader.bad && reader_left(&reader) > 0);
    return reader.bad ? err_set(ERR_CORRUPT, "the saved files are corrupt") : ERR_OK;
}

struct destination {
    struct slice folder;
    gid_t group;
    FILE *log;
};

static enum err failed(const char *path)
{
    return err_set(ERR_IO, "cannot write %s: %s", path, strerror(errno));
}

static enum err make_folders(const struct destination *to, const char *path)
{
    char folder[PATH_MAX];

    for (const char *slash = path + to->folder.size; (slash = strchr(slash, '/')) != NULL;
         slash++) {
        (void)snprintf(folder, sizeof folder, "%.*s", (int)(slash - path), path);
        if (mkdir(folder, 0700) == 0
                ? chown(folder, (uid_t)-1, to->group) != 0 || chmod(folder, 0750) != 0
                : errno != EEXIST)
            return failed(folder);
    }
    return ERR_OK;
}

static enum err write_file(const struct destination *to, const char *path, struct slice contents)
{
    char draft[PATH_MAX + sizeof ".XXXXXX"];
    enum err err = make_folders(to, path);
    int fd;

    if (err != ERR_OK)
        return err;
    (void)snprintf(draft, sizeof draft, "%s.XXXXXX", path);
    fd = mkostemp(draft, O_CLOEXEC);
    if (fd < 0)
        return failed(path);
    errno = ENOSPC; /* A short write sets none. */
    if (write(fd, contents.data, contents.size) != (ssize_t)contents.size ||
        fchown(fd, (uid_t)-1, to->group) != 0 || fchmod(fd, 0640) != 0 || fsync(fd) != 0 ||
        rename(draft, path) != 0) {
        err = failed(path);
        (void)unlink(draft);
    }
    (void)close(fd);
    return err;
}

static bool has_contents(const char *path, struct slice contents)
{
    uint8_t *bytes;
    size_t size;
    bool is_same;

    if (disk_read_all(disk_system(), path, GATEWAY_FILES_SIZE_MAX, &bytes, &size) != ERR_OK)
        return false;
    is_same = slice_equal((struct slice){(const char *)bytes, size}, contents);
    free(bytes);
    return is_same;
}

/* `name` is where the file belongs. `is_free` allows replacing what is there. */
static enum err unpack_file(const struct destination *to, struct slice name, struct slice contents,
                            bool is_free)
{
    struct slice folder = name.data[0] == '/' ? slice_from_text("") : to->folder;
    char path[PATH_MAX], aside[PATH_MAX];
    struct stat status;
    enum err err;

    (void)snprintf(path, sizeof path, "%.*s%.*s", (int)folder.size, folder.data, (int)name.size,
                   name.data);
    if (has_contents(path, contents)) {
        fprintf(to->log, "%s is unchanged\n", path);
        return ERR_OK;
    }
    if (name.data[0] != '/' && !slice_contains(name, "..") &&
        (is_free || lstat(path, &status) != 0)) {
        err = write_file(to, path, contents);
        if (err == ERR_OK)
            fprintf(to->log, "wrote %s\n", path);
        return err;
    }
    (void)snprintf(aside, sizeof aside, "%.*s%.*s.saved", (int)to->folder.size, to->folder.data,
                   (int)name.size, name.data);
    for (char *at = aside + to->folder.size; (at = strchr(at, '/')) != NULL;)
        *at = '_';
    err = write_file(to, aside, contents);
    if (err == ERR_OK)
        fprintf(to->log, "wrote %s: check it, and move it to %s\n", aside, path);
    return err;
}

static bool lacks_sources(const char *path)
{
    struct gateway_config config;
    bool lacks;

    if (gateway_config_load(&config, path) != ERR_OK)
        return false;
    lacks = !gateway_config_has_sources(&config);
    gateway_config_fini(&config);
    return lacks;
}

enum err gateway_files_unpack(struct slice files, const char *path, gid_t group, FILE *log)
{
    const struct destination to = {folder_of(path), group, log};
    struct reader reader = reader_on(files.data, files.size);
    enum err err = gateway_files_check(files);

    (void)reader_u8(&reader);
    while (err == ERR_OK && reader_left(&reader) > 0) {
        struct slice name = reader_slice(&reader, PATH_SIZE_MAX);
        struct slice contents = reader_slice(&reader, GATEWAY_FILES_SIZE_MAX);

        err = reader_left(&reader) > 0 ? unpack_file(&to, name, contents, false)
                                       : unpack_file(&to, slice_from_text(path + to.folder.size),
                                                     contents, lacks_sources(path));
    }
    return err;
}
