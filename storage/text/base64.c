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
