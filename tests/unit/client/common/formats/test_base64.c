#include "client/common/formats/base64.h"

#include <criterion/criterion.h>
#include <stdlib.h>

/* The buffer has no spare byte, so that the sanitizers see a write past its end. */
static void expect_decoded(struct slice digits, const char *expected)
{
    char *out = malloc(digits.size);

    cr_assert(slice_is((struct slice){out, base64_decode(digits, out)}, expected), "%.*s",
              (int)digits.size, digits.data);
    free(out);
}

Test(base64, padding_is_written_and_not_required)
{
    static const char *const cases[][2] = {
        {"", ""},        {"f", "Zg=="},        {"fo", "Zm8="},
        {"foo", "Zm9v"}, {"foob", "Zm9vYg=="}, {"\xfb\xff", "+/8="}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes out = {0};

        base64_encode(slice_from_text(cases[i][0]), &out);
        cr_assert(slice_is(bytes_text(&out), cases[i][1]), "%s", cases[i][1]);
        expect_decoded(bytes_text(&out), cases[i][0]);
        expect_decoded((struct slice){cases[i][1], strcspn(cases[i][1], "=")}, cases[i][0]);
        bytes_fini(&out);
    }
}

Test(base64, decoding_ends_at_the_first_other_byte)
{
    static const char *const cases[][2] = {{" Zm9v", ""},     {"Z", ""},      {"Zm9v\nYg", "foo"},
                                           {"Zg==Zg==", "f"}, {"Zm8_", "fo"}, {"Zm8\xe4", "fo"}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        expect_decoded(slice_from_text(cases[i][0]), cases[i][1]);
}
