#include "storage/text/shell_word.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/base/rand.h"
#include "tests/support/seed.h"

Test(shell_word, the_simplest_safe_form_is_chosen)
{
    static const char *const pairs[][2] = {
        {"site=ship-7", " site=ship-7"},
        {"", " ''"},
        {"=ls", " '=ls'"},
        {"a b\xc3\xa4", " 'a b\xc3\xa4'"},
        {"id = 'x'", " \"id = 'x'\""},
        {"id != 'x'", " 'id != '\\''x'\\'''"},
        {"'\x1b", " ''\\'''\"$(printf '\\033')\"''"},
        {"\xc2\x9b", " ''\"$(printf '\\302')\"''\"$(printf '\\233')\"''"},
    };

    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        struct bytes out = {0};

        shell_word_put(&out, slice_from_text(pairs[i][0]));
        cr_assert(slice_equal(bytes_text(&out), slice_from_text(pairs[i][1])), "%.*s",
                  (int)out.size, out.data);
        bytes_fini(&out);
    }
}

Test(shell_word, a_shell_passes_any_text_unchanged)
{
    static const char letters[] = "a1 ''\"\\$`!*?;&|<>(){}~#=%\n\t\x1b\xc3\xa4\xff";
    struct bytes command = {0}, expected = {0};
    char got[4096];
    struct rand random;
    FILE *shell;

    rand_init(&random, seed_of_run("shell_word"));
    bytes_put_text(&command, "printf '[%s]'");
    for (int i = 0; i < 200; i++) {
        char text[6];
        size_t size = rand_next(&random) % (sizeof text + 1);

        for (size_t k = 0; k < size; k++)
            text[k] = letters[rand_next(&random) % (sizeof letters - 1)];
        shell_word_put(&command, (struct slice){text, size});
        bytes_put_u8(&expected, '[');
        bytes_put(&expected, text, size);
        bytes_put_u8(&expected, ']');
    }
    cr_assert_null(memchr(command.data, 0x1b, command.size));
    bytes_put_u8(&command, 0);
    shell = popen((const char *)command.data, "r");
    cr_assert_not_null(shell);
    cr_assert_eq(fread(got, 1, sizeof got, shell), expected.size);
    cr_assert_arr_eq(got, expected.data, expected.size);
    cr_assert_eq(pclose(shell), 0);
    bytes_fini(&command);
    bytes_fini(&expected);
}
