#include <criterion/criterion.h>
#include <ctype.h>
#include <string.h>

#include "client/common/net/token.h"
#include "client/common/net/url.h"

Test(token, it_has_30_characters_and_128_bits_and_is_recognized)
{
    static bool seen[TOKEN_SIZE][128];
    char token[TOKEN_SIZE + 1];
    double choices = 1;

    for (unsigned i = 0; i < 4000; i++) {
        cr_assert_eq(token_make(token), ERR_OK);
        cr_assert(strlen(token) == 30 && memcmp(token, "mrt_", 4) == 0);
        cr_assert(url_is_meant(token), "an error message could show it");
        for (size_t at = 4; at < TOKEN_SIZE; at++) {
            cr_assert(isalnum((unsigned char)token[at]));
            seen[at][(size_t)token[at]] = true;
        }
    }
    for (size_t at = 4; at < TOKEN_SIZE; at++) {
        unsigned count = 0;

        for (size_t byte = 0; byte < 128; byte++)
            count += seen[at][byte];
        choices *= count;
    }
    cr_assert_geq(choices, 0x1p128);
}

/* From FIPS 180-2, B.1. */
Test(token, its_hash_is_sha_256)
{
    static const uint8_t abc[TOKEN_HASH_SIZE] = {0xba, 0x78, 0x16, 0xbf, 0x8f, 0x01, 0xcf, 0xea,
                                                 0x41, 0x41, 0x40, 0xde, 0x5d, 0xae, 0x22, 0x23,
                                                 0xb0, 0x03, 0x61, 0xa3, 0x96, 0x17, 0x7a, 0x9c,
                                                 0xb4, 0x10, 0xff, 0x61, 0xf2, 0x00, 0x15, 0xad};
    uint8_t hash[TOKEN_HASH_SIZE];

    cr_assert_eq(token_hash("abc", 3, hash), ERR_OK);
    cr_assert_eq(memcmp(hash, abc, sizeof abc), 0);
}

Test(token, the_check_passes_what_was_made_and_nothing_that_was_typed_or_cut)
{
    static const char *const wrong[] = {"",
                                        "secret",
                                        "mrt_0123456789abcdef123456789A",
                                        "mrt_a0a0a0a0a0a0a0a0a1a1a1a1a1",
                                        "mrt_c3E8a1F70b5D92e4Kp7xW2mZq",
                                        "MRT_c3E8a1F70b5D92e4Kp7xW2mZqR",
                                        "mrt_c3E8a1F70b5D92e4Kp7xW2mZq0"};
    static const char old[] =
        "mrt_9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08";
    char token[TOKEN_SIZE + 1];

    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        cr_assert_eq(token_check(wrong[i], strlen(wrong[i])), ERR_INVALID, "%s", wrong[i]);
    cr_assert_eq(token_check(old, strlen(old)), ERR_OK);
    for (int i = 0; i < 1000; i++)
        cr_assert(token_make(token) == ERR_OK && token_check(token, TOKEN_SIZE) == ERR_OK);
}
