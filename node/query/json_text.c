#include "node/query/json_text.h"

#include <stdio.h>
#include <string.h>

#include "client/wire/encoding.h"

static void put_byte(struct bytes *out, unsigned char byte)
{
    char text[8];

    if (byte == '"' || byte == '\\')
        (void)snprintf(text, sizeof text, "\\%c", byte);
    else if (byte == '\n')
        (void)snprintf(text, sizeof text, "\\n");
    else if (byte < 0x20 || byte == 0x7f)
        (void)snprintf(text, sizeof text, "\\u%04x", byte);
    else
        (void)snprintf(text, sizeof text, "%c", byte);
    bytes_put(out, text, strlen(text));
}

void json_text_put(struct bytes *out, struct slice text)
{
    bytes_put_u8(out, '"');
    for (size_t at = 0; at < text.size; at++) {
        size_t end = at + encoding_valid((struct slice){text.data + at, text.size - at});

        for (; at < end; at++)
            put_byte(out, (unsigned char)text.data[at]);
        if (at < text.size)
            bytes_put(out, "\xef\xbf\xbd", 3);
    }
    bytes_put_u8(out, '"');
}
