#include "storage/text/hex.h"

#include <stdint.h>

char *hex_encode(const void *data, size_t size, char *out)
{
    static const char digits[] = "0123456789abcdef";

    for (const uint8_t *byte = data; size > 0; size--, byte++) {
        *out++ = digits[*byte >> 4];
        *out++ = digits[*byte & 15];
    }
    return out;
}

static int digit_value(char c)
{
    if (c >= '0' && c <= '9')
        return c - '0';
    c = (char)(c | 0x20);
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

int hex_byte(const char *digits)
{
    int high = digit_value(digits[0]), low = high < 0 ? -1 : digit_value(digits[1]);

    return low < 0 ? -1 : high * 16 + low;
}
