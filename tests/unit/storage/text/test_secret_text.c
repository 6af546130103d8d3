/* Passwords and tokens, as editors and shells save them. */
#include "storage/text/secret_text.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char text[8 + 1];

#define PARSE(content, flags) \
    secret_text_parse("f", (struct slice){content, sizeof(content) - 1}, flags, 8, text)

Test(secret_text, every_form_ignores_what_an_editor_adds)
{
#define FILE_OF(content)             \
    {                                \
        content, sizeof(content) - 1 \
    }
    static const struct slice files[] = {
        FILE_OF("ab1"),
        FILE_OF("ab1\r\n"),
        FILE_OF("ab1\n\n"),
        FILE_OF("\nab1\n \r\n"),
        FILE_OF("\357\273\277ab1\n"),
        FILE_OF("\377\376a\0b\0001\0\r\0\n\0"),
        FILE_OF("\376\377\0a\0b\0001"),
        FILE_OF("a\0b\0001\0"),
    };

    for (unsigned flags = 0; flags < 2 * SECRET_TEXT_MAY_WAIT; flags++) {
        for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
            text[0] = '\0';
            cr_assert_eq(secret_text_parse("f", files[i], flags, 3, text), ERR_OK, "%zu", i);
            cr_assert_str_eq(text, "ab1");
            cr_assert_eq(secret_text_parse("f", files[i], flags, 2, text), ERR_INVALID);
            cr_assert_null(strstr(err_detail(), "ab1"));
        }
    }
}

Test(secret_text, only_a_flag_removes_anything_else)
{
    cr_assert(PARSE(" a b \n", 0) == ERR_OK && strcmp(text, " a b ") == 0);
    cr_assert(PARSE(" a b \n", SECRET_TEXT_TRIMMED) == ERR_OK && strcmp(text, "a b") == 0);
    cr_assert(PARSE("a # b\nc", SECRET_TEXT_FIRST_WORD) == ERR_OK && strcmp(text, "a") == 0);
    cr_assert(PARSE("\n", SECRET_TEXT_MAY_BE_EMPTY) == ERR_OK && text[0] == '\0');
    cr_assert_eq(PARSE("", 0), ERR_INVALID);
    cr_assert_eq(PARSE("a\nb", 0), ERR_INVALID);
    cr_assert_eq(PARSE("a\nb", SECRET_TEXT_TRIMMED), ERR_INVALID);
    cr_assert_eq(PARSE("a\tb", SECRET_TEXT_TRIMMED), ERR_INVALID);
    cr_assert_eq(PARSE("abc\0d", 0), ERR_INVALID);
}

Test(secret_text, reading_is_bounded_in_time_and_size)
{
    char folder[] = "/tmp/secret.XXXXXX", path[64];

    cr_assert_not_null(mkdtemp(folder));
    (void)snprintf(path, sizeof path, "%s/pipe", folder);
    cr_assert(secret_text_read(path, 0, 8, text) == ERR_IO && errno == ENOENT);
    cr_assert_eq(mkfifo(path, 0600), 0);
    cr_assert_eq(secret_text_read(path, 0, 8, text), ERR_INVALID);
    cr_assert(unlink(path) == 0 && rmdir(folder) == 0);
    cr_assert_eq(secret_text_read("/dev/zero", 0, 8, text), ERR_INVALID);
}
