#include "node/query/json_text.h"

#include <stdio.h>
#include <string.h>

#include "client/wire/encoding.h"

static bool is_plain(unsigned char byte)
{
    return byte >= 0x20 && byte != 0x7f && byte != '"' && byte != '\\';
}

static void put_escaped(struct bytes *out, unsigned char byte)
{
    char text[8];

    if (byte == '"' || byte == '\\')
        (void)snprintf(text, sizeof text, "\\%c", byte);
    else if (byte == '\n')
        (void)snprintf(text, sizeof text, "\\n");
    else
        (void)snprintf(text, sizeof text, "\\u%04x", byte);
    bytes_put(out, text, strlen(text));
}

void json_text_put(struct bytes *out, struct slice text)
{
    bytes_put_u8(out, '"');
    for (size_t at = 0; at < text.size; at++) {
        size_t end = at + encoding_valid((struct slice){text.data + at, text.size - at});

        while (at < end) {
            size_t from = at;

            while (at < end && is_plain((unsigned char)text.data[at]))
                at++;
            bytes_put(out, text.data + from, at - from);
            if (at < end)
                put_escaped(out, (unsigned char)text.data[at++]);
        }
        if (at < text.size)
            bytes_put(out, "\xef\xbf\xbd", 3);
    }
    bytes_put_u8(out, '"');
}
