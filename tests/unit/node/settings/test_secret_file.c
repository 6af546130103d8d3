/*
 * Passwords and tokens in files.
 */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/settings/secret_file.h"

static char text[4 + 1];

static enum err read_from(const char *content, size_t size)
{
    char path[] = "/tmp/secret-XXXXXX";
    int fd = mkstemp(path);
    enum err err;

    cr_assert_eq(write(fd, content, size), (ssize_t)size);
    err = secret_file_read(path, text, 4);
    (void)close(fd);
    (void)unlink(path);
    return err;
}

Test(secret_file, has_one_line_that_fits)
{
    static const char *const good[] = {"a cd", "a cd\n", "a cd\r\n"};
    static const char *const bad[] = {"", "\n", "a\nb", "a\rb", "abcde", "abcd\r\nx", "abcdefghi"};

    for (size_t i = 0; i < sizeof good / sizeof *good; i++) {
        cr_assert_eq(read_from(good[i], strlen(good[i])), ERR_OK);
        cr_assert_str_eq(text, "a cd");
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        cr_assert_eq(read_from(bad[i], strlen(bad[i])), ERR_INVALID, "case %zu", i);
    cr_assert_eq(read_from("a\0b", 3), ERR_INVALID);
    cr_assert_eq(secret_file_read("/nonexistent", text, 4), ERR_IO);
}
