#include "client/common/formats/base64.h"

#include <limits.h>
#include <openssl/evp.h>

#include "storage/base/utf8.h"

static bool is_digit(char c)
{
    return (ascii_is_word(c) && c != '_') || c == '+' || c == '/';
}

/* OpenSSL decodes only whole groups of four digits, so the last ones are filled up with zeros. */
size_t base64_decode(struct slice text, char *out)
{
    uint8_t last[] = "AAAA", tail[3];
    size_t count = 0, whole;

    while (count < text.size && is_digit(text.data[count]))
        count++;
    if (count == 0 || count > INT_MAX)
        return 0;
    whole = count - count % 4;
    memcpy(last, text.data + whole, count % 4);
    if (EVP_DecodeBlock((uint8_t *)out, (const uint8_t *)text.data, (int)whole) < 0 ||
        EVP_DecodeBlock(tail, last, 4) < 0)
        return 0;
    memcpy(out + whole / 4 * 3, tail, count % 4 * 3 / 4);
    return whole / 4 * 3 + count % 4 * 3 / 4;
}

void base64_encode(struct slice text, struct bytes *out)
{
    uint8_t *digits;

    out->failed |= text.size > INT_MAX / 2;
    digits = bytes_add(out, (text.size + 2) / 3 * 4 + 1);
    if (digits == NULL)
        return;
    (void)EVP_EncodeBlock(digits, (const uint8_t *)text.data, (int)text.size);
    out->size--; /* OpenSSL has added a NUL. */
}
