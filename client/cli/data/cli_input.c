#include "client/cli/data/cli_input.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { START_SIZE = 64 };

static bool is_stdin(const char *name)
{
    return strcmp(name, "-") == 0;
}

uint64_t cli_input_size(char **names, int count)
{
    uint64_t total = 0;

    for (int i = 0; i < count; i++) {
        struct stat file;

        if ((is_stdin(names[i]) ? fstat(STDIN_FILENO, &file) : stat(names[i], &file)) != 0 ||
            !S_ISREG(file.st_mode))
            return 0;
        total += (uint64_t)file.st_size;
    }
    return total;
}

bool cli_input_is_file(char *name)
{
    return cli_input_size(&name, 1) > 0 && (is_stdin(name) || access(name, R_OK) == 0);
}

/* A script may have read the first lines itself, so the start is where the first call finds it. */
static int open_stdin(void)
{
    static off_t start = -1;

    if (start < 0)
        start = lseek(STDIN_FILENO, 0, SEEK_CUR);
    else if (lseek(STDIN_FILENO, start, SEEK_SET) < 0)
        return -1;
    return fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0);
}

enum err cli_input_open(const char *name, int *ret_fd)
{
    int fd = is_stdin(name) ? open_stdin() : open(name, O_RDONLY | O_CLOEXEC);
    struct stat file;

    if (fd < 0)
        return err_set(ERR_IO, "%s", strerror(errno));
    if (fstat(fd, &file) == 0 && S_ISDIR(file.st_mode)) {
        close(fd);
        return err_set(ERR_IO,
                       "it is a directory: name the files in it; for the data or a snapshot "
                       "of Prometheus, import the output of promtool tsdb dump DIRECTORY, "
                       "and for InfluxDB that of influx_inspect export");
    }
    *ret_fd = fd;
    return ERR_OK;
}

enum err cli_input_check_start(struct slice text)
{
    char packed[START_SIZE];
    struct slice start = {packed, 0};

    for (size_t i = 0; i < text.size && start.size < sizeof packed; i++)
        if ((unsigned char)text.data[i] > ' ')
            packed[start.size++] = text.data[i];
    if (slice_starts_with(start, "{\"status\":\"success\",\"data\":{\"resultType\":"))
        return err_set(ERR_CORRUPT,
                       "the input is the response to a PromQL query, which cannot be imported: "
                       "import the output of promtool tsdb dump DIRECTORY, which has the samples "
                       "with their own timestamps");
    if (slice_starts_with(start, "{\"results\":[{\"statement_id\":") ||
        slice_starts_with(start, "{\"results\":[{\"series\":["))
        return err_set(ERR_CORRUPT,
                       "the input is the JSON response to an InfluxQL query, which cannot be "
                       "imported: import the output of influx_inspect export, or of influx -format "
                       "csv with GROUP BY *");
    return ERR_OK;
}
