#include "node/settings/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

enum err secret_file_read(const char *path, char *text, size_t size_max)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t size = fd < 0 ? -1 : read(fd, text, size_max + SECRET_FILE_SPARE);
    int error = errno;

    if (fd >= 0)
        (void)close(fd);
    if (size < 0)
        return err_set(ERR_IO, "%s: %s", path, strerror(error));
    size -= size > 0 && text[size - 1] == '\n';
    size -= size > 0 && text[size - 1] == '\r';
    if (size > 0 && (size_t)size <= size_max) {
        text[size] = '\0';
        if (strcspn(text, "\r\n") == (size_t)size)
            return ERR_OK;
    }
    return err_set(ERR_INVALID, "%s: expected one line of 1 to %zu bytes", path, size_max);
}
