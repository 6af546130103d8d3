#include "storage/text/secret_text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "storage/text/encoding.h"

#define LINE_ENDS "\r\n"
#define BLANKS    " \t\v\f" LINE_ENDS

static bool is_among(char byte, const char *set)
{
    return byte != '\0' && strchr(set, byte) != NULL;
}

static struct slice skip(struct slice text, const char *set)
{
    while (text.size > 0 && is_among(text.data[0], set))
        text = (struct slice){text.data + 1, text.size - 1};
    return text;
}

/* Returns false if the text has more than the secret. */
static bool find_secret(struct slice text, unsigned flags, struct slice *ret_secret)
{
    bool is_word = flags & SECRET_TEXT_FIRST_WORD, trims = is_word || (flags & SECRET_TEXT_TRIMMED);
    struct slice rest = skip(text, trims ? BLANKS : LINE_ENDS), secret = {rest.data, 0};

    while (secret.size < rest.size &&
           !is_among(rest.data[secret.size], is_word ? BLANKS : LINE_ENDS))
        secret.size++;
    rest = skip((struct slice){rest.data + secret.size, rest.size - secret.size}, BLANKS);
    while (trims && secret.size > 0 && is_among(secret.data[secret.size - 1], BLANKS))
        secret.size--;
    for (size_t i = 0; i < secret.size; i++) {
        if ((unsigned char)secret.data[i] < (trims ? ' ' : 1))
            return false;
    }
    *ret_secret = secret;
    return is_word || rest.size == 0;
}

enum err secret_text_parse(const char *name, struct slice content, unsigned flags, size_t size_max,
                           char *ret_text)
{
    struct bytes converted = {0};
    struct slice text = {"", 0}, secret = text;
    enum err err = ERR_OK;

    /* A buffer that grows would leave copies of the secret behind. */
    if (content.size > 0 && bytes_add(&converted, 2 * content.size + 16) != NULL)
        text = encoding_read(&(struct encoding_reader){0}, content, true, &converted);
    if (converted.failed)
        err = err_set(ERR_NO_MEMORY, "no memory to read %s", name);
    else if (!find_secret(text, flags, &secret) || secret.size > size_max)
        err = err_set(ERR_INVALID, "%s: expected one line of 1 to %zu bytes", name, size_max);
    else if (secret.size == 0 && !(flags & SECRET_TEXT_MAY_BE_EMPTY))
        err = err_set(ERR_INVALID, "%s has no token or password; expected one line", name);
    if (err == ERR_OK) {
        memcpy(ret_text, secret.data, secret.size);
        ret_text[secret.size] = '\0';
    }
    bytes_wipe(&converted);
    return err;
}

/* Read one byte more than a file may have. Returns errno, or 0. */
static int read_file(const char *path, unsigned flags, char *content, size_t *size)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | (flags & SECRET_TEXT_MAY_WAIT ? 0 : O_NONBLOCK));
    ssize_t got = fd < 0 ? -1 : 1;
    int cause;

    while (got > 0 && *size <= SECRET_TEXT_FILE_MAX) {
        got = TEMP_FAILURE_RETRY(read(fd, content + *size, SECRET_TEXT_FILE_MAX + 1 - *size));
        *size += got > 0 ? (size_t)got : 0;
    }
    cause = got < 0 ? errno : 0;
    if (fd >= 0)
        (void)close(fd);
    return cause;
}

enum err secret_text_read(const char *path, unsigned flags, size_t size_max, char *ret_text)
{
    char *content = malloc(SECRET_TEXT_FILE_MAX + 1);
    size_t size = 0;
    enum err err;
    int cause;

    if (content == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read %s", path);
    cause = read_file(path, flags, content, &size);
    if (cause != 0)
        err = err_set(ERR_IO, "%s: %s", path, strerror(cause));
    else if (size > SECRET_TEXT_FILE_MAX)
        err = err_set(ERR_INVALID, "%s: expected one line of 1 to %zu bytes", path, size_max);
    else
        err = secret_text_parse(path, (struct slice){content, size}, flags, size_max, ret_text);
    explicit_bzero(content, size);
    free(content);
    errno = cause;
    return err;
}
