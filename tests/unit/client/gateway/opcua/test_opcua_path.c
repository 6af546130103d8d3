#include "client/gateway/opcua/opcua_path.h"

#include <criterion/criterion.h>

Test(opcua_path, names_that_differ_get_paths_that_differ)
{
    static const char *const names[] = {"a/b",        "50%",   "",       "T\xfcr",
                                        "T\xc3\xbcr", "x\n\\", "=A+B #1"};
    struct opcua_path path = {0};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        cr_assert(opcua_path_add(&path, slice_from_text(names[i])));
    cr_assert(opcua_path_add(&path, (struct slice){"\0", 1}));
    cr_assert(
        slice_is(opcua_path_slice(&path), "a%2Fb/50%25/%/T%FCr/T\xc3\xbcr/x%0A%5C/=A+B #1/%00"));
}

Test(opcua_path, an_escape_is_not_cut_at_the_limit)
{
    struct opcua_path path = {.size = OPCUA_PATH_MAX - 3};

    cr_assert(!opcua_path_add(&path, slice_from_text("%")));
    path.size = OPCUA_PATH_MAX - 4;
    cr_assert(opcua_path_add(&path, slice_from_text("%")));
}

Test(opcua_path, patterns_say_what_matches_and_where_to_browse)
{
    static const struct {
        const char *pattern, *path;
        bool matches, continues;
    } cases[] = {{"#", "a/b", true, true},        {"a/#", "a", true, true},
                 {"a/#", "ab", false, false},     {"a/{m}/c", "a", false, true},
                 {"a/+/c", "a/b", false, true},   {"a/+/c", "a/b/c", true, false},
                 {"a/+", "a/b/c", false, false},  {"a/+/#", "a", false, true},
                 {"A%2BB", "A+B", true, false},   {"a%2fb", "a%2Fb", true, false},
                 {"a%2Fb", "a/b", false, false},  {"50%", "50%25", true, false},
                 {"plant", "Plant", false, false}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *pattern = cases[i].pattern;
        struct opcua_patterns patterns = {&pattern, 1};
        struct slice path = slice_from_text(cases[i].path);

        cr_assert_eq(opcua_path_match(&patterns, path) != NULL, cases[i].matches, "case %zu", i);
        cr_assert_eq(opcua_path_continues(&patterns, path), cases[i].continues, "case %zu", i);
    }
}
