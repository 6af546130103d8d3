#include "storage/text/quoted_text.h"

#include "storage/base/utf8.h"

/* The size of the character at `at` if it can be copied into a JSON string, or else 0. */
static inline size_t plain_size(const uint8_t *at, size_t left, bool raw)
{
    if (*at < 0x7f)
        return *at >= 0x20 && *at != '"' && *at != '\\';
    if (raw)
        return 1;
    return *at == 0x7f ? 0 : utf8_size(at, left);
}

static void put_escape(struct bytes *out, uint8_t byte, bool raw)
{
    static const char hex[] = "0123456789abcdef";

    if (byte == '"' || byte == '\\')
        bytes_put(out, (uint8_t[]){'\\', byte}, 2);
    else if (byte == '\n' && !raw)
        bytes_put(out, "\\n", 2);
    else if (byte < 0x80)
        bytes_put(out, (char[]){'\\', 'u', '0', '0', hex[byte >> 4], hex[byte & 15]}, 6);
    else
        bytes_put(out, "\xef\xbf\xbd", 3);
}

static inline void put_json(struct bytes *out, struct slice text, bool raw)
{
    const uint8_t *data = (const uint8_t *)text.data;

    bytes_put_u8(out, '"');
    for (size_t at = 0; at < text.size; at++) {
        size_t from = at, size;

        while (at < text.size && (size = plain_size(data + at, text.size - at, raw)) > 0)
            at += size;
        bytes_put(out, data + from, at - from);
        if (at < text.size)
            put_escape(out, data[at], raw);
    }
    bytes_put_u8(out, '"');
}

void quoted_text_json(struct bytes *out, struct slice text)
{
    put_json(out, text, false);
}

void quoted_text_json_raw(struct bytes *out, struct slice text)
{
    put_json(out, text, true);
}

void quoted_text_csv(struct bytes *out, char prefix, struct slice text)
{
    bytes_put_u8(out, '"');
    if (prefix != '\0')
        bytes_put_u8(out, (uint8_t)prefix);
    for (const char *quote; text.size > 0 && (quote = memchr(text.data, '"', text.size)) != NULL;) {
        size_t size = (size_t)(quote + 1 - text.data);

        bytes_put(out, text.data, size);
        bytes_put_u8(out, '"');
        text = (struct slice){quote + 1, text.size - size};
    }
    bytes_put(out, text.data, text.size);
    bytes_put_u8(out, '"');
}

void quoted_text_csv_if_needed(struct bytes *out, char separator, struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        char byte = text.data[i];

        if (byte == separator || (byte <= '"' && (byte == '"' || byte == '\n' || byte == '\r'))) {
            quoted_text_csv(out, '\0', text);
            return;
        }
    }
    bytes_put(out, text.data, text.size);
}

void quoted_text_influxql(struct bytes *out, char mark, struct slice text)
{
    bytes_put(out, &mark, 1);
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == mark || text.data[i] == '\\' || text.data[i] == '\n')
            bytes_put_u8(out, '\\');
        bytes_put(out, text.data[i] == '\n' ? "n" : &text.data[i], 1);
    }
    bytes_put(out, &mark, 1);
}
