/*
 * Line protocol through the library.
 */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "client/millrace.h"
#include "tests/support/fake_site.h"

static struct millrace *open_client(struct fake_site *site)
{
    struct millrace_options options = {.nodes = fake_site_nodes(site)};
    struct millrace *m = NULL;

    cr_assert_eq(millrace_open(&options, &m), MILLRACE_OK, "%s", millrace_last_error(NULL));
    return m;
}

Test(lines, stores_the_good_ones_and_names_the_first_bad_one)
{
    static const char text[] = "cpu,host=a n=1i 1\n"
                               "# a comment\n"
                               "cpu,host=b n=2i 2\n"
                               "cpu,host=c nothing\n"
                               "cpu,host=a n=3.5 3\n"
                               "cpu,host=a n=4i\n";
    struct fake_site *site = fake_site_start(1, 2, NULL);
    struct millrace *m = open_client(site);
    uint64_t rows, bad;

    fake_site_decide(site, "n", FIELD_INT);
    cr_assert_eq(millrace_write_lines(m, text, sizeof text - 1, 1, &rows, &bad), MILLRACE_INVALID);
    cr_assert_eq(rows, 3);
    cr_assert_eq(bad, 2);
    cr_assert_not_null(strstr(millrace_last_error(m), "line 4"), "%s", millrace_last_error(m));
    cr_assert_eq(millrace_write_lines(m, text, 18, 1, &rows, NULL), MILLRACE_OK);
    cr_assert_eq(rows, 1);
    cr_assert_eq(millrace_flush(m, 10000), MILLRACE_OK, "%s", millrace_last_error(m));
    cr_assert_eq(fake_site_stored(site, 1), 2);
    cr_assert_eq(fake_site_stored(site, 2), 1);
    cr_assert_eq(fake_site_stored(site, 4), 1);
    cr_assert_eq(millrace_close(m), MILLRACE_OK);
    fake_site_stop(site);
}

Test(lines, names_of_a_program_follow_the_rule_for_text)
{
    static const char *const encodings[] = {"", "latin1", "bytes"};
    static const char wide[] = "\xff\xfem\0 \0n\0=\0\x37\0i\0";
    struct fake_site *site = fake_site_start(1, 1, NULL);

    fake_site_decide(site, "ö", FIELD_INT);
    for (size_t i = 0; i < 3; i++) {
        enum millrace_code code = i == 0 ? MILLRACE_INVALID : MILLRACE_OK;
        struct millrace_value utf8[] = {millrace_int("n", 1), millrace_int("ö", 1),
                                        millrace_string("s", "\xff")};
        struct millrace_value latin[] = {millrace_int("n", 2), millrace_double("\xf6", 1.5)};
        uint32_t series, other = UINT32_MAX;
        struct millrace *m;

        setenv("MILLRACE_ENCODING", encodings[i], 1);
        m = open_client(site);
        cr_assert_eq(millrace_series(m, "ö", &(struct millrace_tag){"ö", "ö"}, 1, &series),
                     MILLRACE_OK);
        cr_assert_eq(millrace_series(m, "\xf6", &(struct millrace_tag){"ö", "\xf6"}, 1, &other),
                     code);
        cr_assert_eq(other == series, i == 1);
        cr_assert_eq(millrace_write(m, series, 1, utf8, 3), MILLRACE_OK, "strings are any bytes");
        cr_assert_eq(millrace_flush(m, 10000), MILLRACE_OK);
        cr_assert_eq(millrace_write(m, series, 2, latin, 2),
                     i == 1 ? MILLRACE_TYPE_CONFLICT : code);
        cr_assert_eq(millrace_write_lines(m, wide, sizeof wide - 1, 1, NULL, NULL), MILLRACE_OK);
        cr_assert_eq(millrace_close(m), MILLRACE_OK);
    }
    cr_assert_eq(fake_site_stored(site, 7), 3);
    fake_site_stop(site);
}
