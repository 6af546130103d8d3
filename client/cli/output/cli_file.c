#include "client/cli/output/cli_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <strings.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

/* Exports take two to four times as long at zlib's default level, and are 5 to 10% smaller. */
#define GZIP_MODE "w4"

static bool ends(const char *name, size_t size, const char *end)
{
    return size >= strlen(end) && strncasecmp(name + size - strlen(end), end, strlen(end)) == 0;
}

bool cli_file_ends(const char *name, const char *end)
{
    size_t size = strlen(name);

    return ends(name, size, end) || (ends(name, size, ".gz") && ends(name, size - 3, end));
}

bool cli_file_format(const char *name, enum cli_row_format *ret_format)
{
    static const struct {
        const char *end;
        enum cli_row_format format;
    } known[] = {{".lp", CLI_ROW_LINE},     {".csv", CLI_ROW_CSV},      {".tsv", CLI_ROW_CSV},
                 {".jsonl", CLI_ROW_JSONL}, {".ndjson", CLI_ROW_JSONL}, {".json", CLI_ROW_JSONL}};

    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (cli_file_ends(name, known[i].end)) {
            *ret_format = known[i].format;
            return true;
        }
    }
    return false;
}

static ssize_t write_packed(void *packed, const char *data, size_t size)
{
    return (ssize_t)gzfwrite(data, 1, size, packed);
}

static int close_packed(void *packed)
{
    return gzclose(packed) == Z_OK ? 0 : EOF;
}

FILE *cli_file_stream(int fd, const char *name)
{
    static const cookie_io_functions_t calls = {.write = write_packed, .close = close_packed};
    int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    gzFile packed = NULL;
    FILE *out = NULL;

    if (copy < 0)
        return NULL;
    if (!cli_file_ends(name, ".gz"))
        out = fdopen(copy, "w");
    else if ((packed = gzdopen(copy, GZIP_MODE)) != NULL)
        out = fopencookie(packed, "w", calls);
    if (out == NULL)
        (void)(packed != NULL ? gzclose(packed) : close(copy));
    return out;
}

/* ---- Replacing a file ------------------------------------------------------------------------ */

enum { ATTEMPTS_MAX = 1000, PAUSE_US = 10000 };

static enum err cannot_write(const char *path)
{
    return err_set(ERR_IO, "%s cannot be written: %s", path, strerror(errno));
}

static bool is_same_file(const struct stat *one, const struct stat *other)
{
    return one->st_dev == other->st_dev && one->st_ino == other->st_ino;
}

/* Create and lock FILE.tmp. One that a killed command left behind is not reused, because whoever
 * has it open could read what is written now. ERR_END: such a file was removed. */
static enum err try_tmp(struct cli_output *output, mode_t mode)
{
    struct stat opened, named;
    bool is_new, is_locked;

    output->fd = open(output->tmp, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    is_new = output->fd >= 0;
    if (!is_new && errno == EEXIST) {
        output->fd = open(output->tmp, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
        if (output->fd < 0 && errno == ENOENT)
            return ERR_END;
    }
    if (output->fd < 0 || fstat(output->fd, &opened) != 0)
        return cannot_write(output->tmp);
    is_locked = flock(output->fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK;
    /* The previous holder of the lock may have renamed the file since it was opened here. */
    if (!is_locked || lstat(output->tmp, &named) != 0 || !is_same_file(&opened, &named))
        return ERR_BUSY;
    if (!S_ISREG(opened.st_mode) || opened.st_nlink > 1)
        return err_set(ERR_INVALID,
                       "%s is a link or a special file; remove it, or choose another name",
                       output->tmp);
    return is_new ? ERR_OK : unlink(output->tmp) == 0 ? ERR_END : cannot_write(output->tmp);
}

static enum err take_tmp(struct cli_output *output, mode_t mode, bool waits)
{
    if (snprintf(output->tmp, sizeof output->tmp, "%s.tmp", output->path) >=
        (int)sizeof output->tmp)
        return err_set(ERR_INVALID, "the path %.64s... is too long", output->path);
    for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        enum err err = try_tmp(output, mode);

        if (err == ERR_OK)
            return ERR_OK;
        if (output->fd >= 0)
            (void)close(output->fd);
        if (err != ERR_END && err != ERR_BUSY)
            return err;
        if (err == ERR_BUSY && !waits)
            break;
        if (err == ERR_BUSY)
            (void)usleep(PAUSE_US);
    }
    return err_set(ERR_BUSY, "another command is writing %s; wait for it, or choose another name",
                   output->path);
}

static enum err take_tmp_like_old(struct cli_output *output, bool waits)
{
    struct stat old;
    bool exists = stat(output->path, &old) == 0;
    enum err err = take_tmp(output, exists ? S_IRUSR | S_IWUSR : DEFFILEMODE, waits);

    if (err == ERR_OK && exists) /* Some file systems have no permissions. */
        (void)fchmod(output->fd, old.st_mode & ACCESSPERMS);
    return err;
}

static enum err open_fd(struct cli_output *output)
{
    struct stat old, standard;
    bool exists = stat(output->path, &old) == 0;

    if (exists && fstat(STDOUT_FILENO, &standard) == 0 && is_same_file(&old, &standard)) {
        output->fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
    } else if (exists && !S_ISREG(old.st_mode)) {
        output->fd = open(output->path, O_WRONLY | O_CLOEXEC);
    } else {
        return take_tmp_like_old(output, false);
    }
    return output->fd < 0 ? cannot_write(output->path) : ERR_OK;
}

enum err cli_output_open(const char *path, struct cli_output *output)
{
    enum err err;

    *output = (struct cli_output){.path = path, .fd = -1};
    err = open_fd(output);
    if (err != ERR_OK)
        return err;
    output->stream = cli_file_stream(output->fd, path);
    if (output->stream == NULL) {
        err = cannot_write(path);
        cli_output_abort(output);
    }
    return err;
}

/* A rename survives a crash only after the directory was synced. */
static bool sync_directory(const char *path)
{
    char dir[PATH_MAX];
    const char *slash = strrchr(path, '/');
    int fd;
    bool good;

    (void)snprintf(dir, sizeof dir, "%.*s", slash ? (int)(slash - path + 1) : 1,
                   slash ? path : ".");
    fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return false;
    good = fsync(fd) == 0;
    (void)close(fd);
    return good;
}

enum err cli_output_commit(struct cli_output *output)
{
    bool failed = ferror(output->stream) != 0, renames = output->tmp[0] != '\0';
    enum err err = ERR_OK;

    failed |= fclose(output->stream) != 0;
    output->stream = NULL;
    if (failed || (renames && (fsync(output->fd) != 0 || rename(output->tmp, output->path) != 0))) {
        err = cannot_write(output->path);
        cli_output_abort(output);
        return err;
    }
    if (renames && !sync_directory(output->path))
        err = cannot_write(output->path);
    (void)close(output->fd);
    return err;
}

void cli_output_abort(struct cli_output *output)
{
    if (output->stream != NULL)
        (void)fclose(output->stream);
    if (output->tmp[0] != '\0')
        (void)unlink(output->tmp);
    (void)close(output->fd);
}

enum err cli_file_replace(const char *path, struct slice text, const struct cli_file_access *access)
{
    struct cli_output output = {.path = path};
    enum err err = access != NULL ? take_tmp(&output, S_IRUSR | S_IWUSR, true)
                                  : take_tmp_like_old(&output, true);

    if (err != ERR_OK)
        return err;
    output.stream = cli_file_stream(output.fd, "");
    if (output.stream == NULL ||
        (access != NULL && (fchown(output.fd, (uid_t)-1, access->group) != 0 ||
                            fchmod(output.fd, access->mode) != 0))) {
        err = cannot_write(path);
        cli_output_abort(&output);
        return err;
    }
    if (text.size > 0) /* The commit notices a failure. */
        (void)fwrite(text.data, 1, text.size, output.stream);
    return cli_output_commit(&output);
}

bool cli_file_has(const char *path, struct slice text, const struct cli_file_access *access)
{
    struct stat status;
    size_t at = 0;
    FILE *file;

    if (lstat(path, &status) != 0 || status.st_mode != (S_IFREG | access->mode) ||
        status.st_uid != geteuid() || (uint64_t)status.st_size != text.size ||
        (access->group != (gid_t)-1 && status.st_gid != access->group))
        return false;
    file = fopen(path, "re");
    if (file == NULL)
        return false;
    while (at < text.size && getc(file) == (unsigned char)text.data[at])
        at++;
    (void)fclose(file);
    return at == text.size;
}
