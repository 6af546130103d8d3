/*
 * Encodings give the same text however it is cut, and agree with jansson on what is UTF-8.
 */
#include <criterion/criterion.h>
#include <jansson.h>

#include "storage/base/utf8.h"
#include "storage/text/encoding.h"
#include "tests/support/seed.h"

#define TEXT(literal) ((struct slice){literal, sizeof(literal) - 1})
#define HALF          "\xed\xa0\x80"

static struct slice of(const struct bytes *bytes)
{
    return (struct slice){bytes->size > 0 ? (const char *)bytes->data : "", bytes->size};
}

Test(encoding, reads_marks_and_wide_units_however_they_are_cut)
{
    const struct slice cases[][2] = {
        {TEXT(""), TEXT("")},
        {TEXT("m"), TEXT("m")},
        {TEXT("m\0n v=1"), TEXT("m\0n v=1")},
        {TEXT("\xef\xbb\xbf"), TEXT("")},
        {TEXT("\xef\xbb\xbfm v"), TEXT("m v")},
        {TEXT("\xff\xfem\0\xe4\0\xac\x20\x3d\xd8\x00\xde"), TEXT("mä€😀")},
        {TEXT("\xfe\xff\0m\xd8\x3d\xde\x00"), TEXT("m😀")},
        {TEXT("m\0 \0v\0"), TEXT("m v")},
        {TEXT("\0m\0 \0v"), TEXT("m v")},
        {TEXT("\xff\xfe\0\0m\0\0\0\0\xf6\1\0\0\0\x11\0"), TEXT("m😀" HALF)},
        {TEXT("\0\0\xfe\xff\0\0\0m"), TEXT("m")},
        {TEXT("\xff\xfe\0\xd8\n\0m"), TEXT(HALF "\n" HALF)},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        for (size_t step = 1; step <= cases[i][0].size + 1; step++) {
            struct encoding_reader reader = {0};
            struct bytes scratch = {0}, all = {0};

            for (size_t at = 0; at <= cases[i][0].size; at += step) {
                size_t left = cases[i][0].size - at;
                struct slice piece = {cases[i][0].data + at, left < step ? left : step};

                piece = encoding_read(&reader, piece, left < step, &scratch);
                bytes_put(&all, piece.data, piece.size);
            }
            cr_assert(slice_equal(of(&all), cases[i][1]), "case %zu, step %zu", i, step);
            bytes_fini(&scratch);
            bytes_fini(&all);
        }
    }
}

Test(encoding, latin1_has_the_signs_of_windows)
{
    struct bytes out = {0};

    encoding_put_utf8(&out, TEXT("K\xf6ln \xb0 \x80\x96\x9f\xff"));
    cr_assert(slice_equal(of(&out), TEXT("Köln ° €–Ÿÿ")));
    bytes_fini(&out);
}

Test(encoding, only_invalid_bytes_are_converted)
{
    const struct slice mixed = TEXT("Küche \xb0\xc3温\xed\xa0\x80\xe2\x82"), valid = TEXT("Küche");
    const struct slice expected = TEXT("Küche °Ã温í\xc2\xa0€â‚");
    struct bytes scratch = {0};

    cr_assert_eq(encoding_to_utf8(mixed, NULL), expected.size);
    cr_assert(slice_equal(encoding_as_utf8(mixed, &scratch), expected));
    cr_assert_eq(encoding_as_utf8(valid, &scratch).data, valid.data);
    bytes_fini(&scratch);
}

Test(encoding, words_are_validated_like_single_characters)
{
    static const char *const characters[] = {"a", "é", "я", "温", "ก", "한", "😀", "\xef\xbf\xbf"};
    uint64_t seed = seed_of_run("encoding");

    for (int round = 0; round < 50000; round++) {
        uint8_t bytes[40];
        size_t size = 0, valid = 0, step = 1;

        while (size < 32) {
            const char *character = characters[seed_below(&seed, 8)];

            while (*character != '\0')
                bytes[size++] = (uint8_t)*character++;
        }
        size = 1 + seed_below(&seed, size);
        bytes[seed_below(&seed, size)] = (uint8_t)seed_below(&seed, 256);
        for (; valid < size && step > 0; valid += step)
            step = utf8_size(bytes + valid, size - valid);
        if (encoding_valid((struct slice){(const char *)bytes, size}) != valid)
            cr_assert_fail("round %d", round);
    }
}

Test(encoding, agrees_with_jansson_and_always_makes_json)
{
    static const char edges[] = "\0\"\\\x80\x8f\x90\x9f\xa0\xbf\xc1\xc2\xe0\xed\xef\xf0\xf4\xf5";
    uint64_t seed = seed_of_run("encoding");

    for (int round = 0; round < 50000; round++) {
        char bytes[] = "aaaaaaaaaaaaaaaaaaaaaaaa";
        struct slice text = {bytes, seed_below(&seed, sizeof bytes)};
        struct bytes out = {0};
        json_t *reference, *back;

        for (size_t at = seed_below(&seed, 20), left = 1 + seed_below(&seed, 4); left > 0; left--)
            bytes[at++] = edges[seed_below(&seed, sizeof edges)];
        reference = json_stringn(text.data, text.size);
        encoding_put_json(&out, text);
        back = json_loadb(of(&out).data, out.size, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);
        if ((reference != NULL) != (encoding_valid(text) == text.size) || back == NULL ||
            (reference != NULL && !json_equal(reference, back)))
            cr_assert_fail("round %d", round);
        json_decref(reference);
        json_decref(back);
        bytes_fini(&out);
    }
}
