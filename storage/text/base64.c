#include "storage/text/base64.h"

static int value_of(char c)
{
    if (c >= 'A' && c <= 'Z')
        return c - 'A';
    if (c >= 'a' && c <= 'z')
        return c - 'a' + 26;
    if (c >= '0' && c <= '9')
        return c - '0' + 52;
    return c == '+' ? 62 : c == '/' ? 63 : -1;
}

size_t base64_decode(struct slice text, char *out)
{
    unsigned bits = 0, count = 0;
    size_t size = 0;

    for (size_t i = 0; i < text.size && value_of(text.data[i]) >= 0; i++) {
        bits = (bits << 6 | (unsigned)value_of(text.data[i])) & 0xffff;
        count += 6;
        if (count >= 8) {
            count -= 8;
            out[size++] = (char)(bits >> count & 0xff);
        }
    }
    return size;
}

void base64_encode(struct slice text, struct bytes *out)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

    for (size_t at = 0; at < text.size; at += 3) {
        uint32_t bits = 0;

        for (size_t i = 0; i < 3; i++)
            bits = bits << 8 | (at + i < text.size ? (uint8_t)text.data[at + i] : 0U);
        for (size_t i = 0; i < 4; i++)
            bytes_put_u8(out,
                         at + i <= text.size ? (uint8_t)digits[bits >> (18 - 6 * i) & 63] : '=');
    }
}
