#include <criterion/criterion.h>

#include "node/write/decode/otlp_labels.h"

static struct otlp_labels labels;

Test(otlp_labels, a_field_with_the_wrong_wire_type_does_not_replace_the_value)
{
    static const char *const cases[][2] = {
        {"\x0a\x01x\x08\x01", "x"}, /* A string, and then a string as a varint. */
        {"\x18\x07\x1a\x01x", "7"}, /* An integer, and then an integer as bytes. */
        {"\x0a\x01x\x18\x07", "7"}, /* The last valid field counts. */
        {"\x08\x01", ""},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice text;

        cr_assert_eq(otlp_labels_value(&labels, slice_from_text(cases[i][0]), &text), ERR_OK);
        cr_assert(slice_equal(text, slice_from_text(cases[i][1])), "case %zu", i);
    }
}

Test(otlp_labels, a_truncated_value_is_rejected)
{
    static const char *const cases[] = {
        "\x0a\x02x",                /* A string. */
        "\x2a\x02\x0a\x05",         /* An item of an array. */
        "\x32\x02\x0a\x05",         /* A member of a map. */
        "\x32\x04\x0a\x02\x0a\x05", /* The key of a member. */
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct slice text;

        cr_assert_eq(otlp_labels_value(&labels, slice_from_text(cases[i]), &text), ERR_INVALID);
        cr_assert_str_eq(err_detail(), "an attribute is not valid protobuf, or is truncated");
    }
}
