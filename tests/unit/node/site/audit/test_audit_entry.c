#include <criterion/criterion.h>

#include "node/site/audit/audit_entry.h"

static const char *cleaned(const char *input)
{
    static char text[64];

    text[0] = '\0';
    AUDIT_APPEND(text, slice_from_text(input));
    return text;
}

Test(audit_entry, texts_have_no_tokens_or_passwords)
{
    cr_assert_str_eq(cleaned("a='mrt_0123456789abcdefXYZ' b"), "a='***' b");
    cr_assert_str_eq(cleaned("mrj_0123456789-bcdef_XYZ"), "***");
    cr_assert_str_eq(cleaned("https://ann:p@ss@host/a@b"), "https://***@host/a@b");
    cr_assert_str_eq(cleaned("mrt_line https://host/a@b"), "mrt_line https://host/a@b");
}

Test(audit_entry, texts_are_one_printable_line)
{
    cr_assert_str_eq(cleaned("a\n\t  b\x1b[0m \xff\xc2\x9b Öl"), "a b?[0m ?? Öl");
}

Test(audit_entry, a_long_text_is_cut_between_characters_and_says_so)
{
    char text[8] = "";

    AUDIT_APPEND(text, slice_from_text("abcÖl"));
    cr_assert_str_eq(text, "abc...");
    AUDIT_APPEND(text, slice_from_text("d"));
    cr_assert_str_eq(text, "abc...");
}

Test(audit_entry, every_truncation_of_its_bytes_is_noticed)
{
    struct audit_entry entry = {.time_ns = -5, .origin.client = "ann", .outcome = AUDIT_FAILED},
                       got;
    struct bytes bytes = {0};

    audit_entry_put(&entry, &bytes);
    for (size_t size = 0; size <= bytes.size; size++) {
        struct reader reader = reader_on(bytes.data, size);

        audit_entry_get(&reader, &got);
        cr_assert_eq(reader_done(&reader), size == bytes.size);
    }
    cr_assert_eq(got.time_ns, -5);
    cr_assert_eq(got.outcome, AUDIT_FAILED);
    cr_assert_str_eq(got.origin.client, "ann");
    bytes_fini(&bytes);
}
