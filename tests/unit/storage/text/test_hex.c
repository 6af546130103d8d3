#include "storage/text/hex.h"

#include <criterion/criterion.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

Test(hex, every_byte_is_encoded_as_printf_does)
{
    for (unsigned byte = 0; byte < 256; byte++) {
        char found[5] = "", expected[5];

        cr_assert_eq(hex_encode((unsigned char[]){(unsigned char)byte, 1}, 2, found), found + 4);
        (void)snprintf(expected, sizeof expected, "%02x01", byte);
        cr_assert_str_eq(found, expected);
    }
}

Test(hex, only_two_digits_are_a_byte)
{
    int wrong = 0;

    for (int high = 0; high < 256; high++) {
        for (int low = 0; low < 256; low++) {
            const char pair[] = {(char)high, (char)low, '\0'};

            wrong +=
                hex_byte(pair) != (isxdigit(high) && isxdigit(low) ? strtol(pair, NULL, 16) : -1);
        }
    }
    cr_assert_eq(wrong, 0);
    cr_assert_eq(hex_byte(""), -1);
}
