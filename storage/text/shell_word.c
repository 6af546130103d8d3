#include "storage/text/shell_word.h"

#include <stdio.h>
#include <string.h>

#include "storage/base/check.h"
#include "storage/base/utf8.h"

/* The size of the character at `at`, or 0 if its first byte must not reach a terminal. */
static size_t printable_size(struct slice text, size_t at)
{
    const uint8_t *bytes = (const uint8_t *)text.data + at;
    size_t size = utf8_size(bytes, text.size - at);

    if ((bytes[0] < 0x20 && bytes[0] != '\n') || bytes[0] == 0x7f)
        return 0;
    return size == 2 && bytes[0] == 0xc2 && bytes[1] < 0xa0 ? 0 : size;
}

static bool needs_no_quotes(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (!ascii_is_word(text.data[i]) && strchr("-.,:/=", text.data[i]) == NULL)
            return false;
    }
    return text.size > 0 && text.data[0] != '='; /* Zsh expands a leading equals sign. */
}

/* Double quotes are easier to read around single ones. */
static bool suits_double_quotes(struct slice text)
{
    for (size_t at = 0, size; at < text.size; at += size) {
        size = printable_size(text, at);
        if (size == 0 || strchr("\"$`\\!", text.data[at]) != NULL)
            return false;
    }
    return text.size > 0 && memchr(text.data, '\'', text.size) != NULL;
}

static void put_single_quoted(struct bytes *out, struct slice text)
{
    char escape[sizeof "'\"$(printf '\\000')\"'"];

    bytes_put_u8(out, '\'');
    for (size_t at = 0, size; at < text.size; at += size) {
        size = printable_size(text, at);
        if (size == 0) {
            (void)snprintf(escape, sizeof escape, "'\"$(printf '\\%03o')\"'",
                           (unsigned)(uint8_t)text.data[at]);
            bytes_put_text(out, escape);
            size = 1;
        } else if (text.data[at] == '\'') {
            bytes_put_text(out, "'\\''");
        } else {
            bytes_put(out, text.data + at, size);
        }
    }
    bytes_put_u8(out, '\'');
}

void shell_word_put(struct bytes *out, struct slice text)
{
    DCHECK(text.size == 0 || memchr(text.data, '\0', text.size) == NULL);
    bytes_put_u8(out, ' ');
    if (needs_no_quotes(text)) {
        bytes_put(out, text.data, text.size);
    } else if (suits_double_quotes(text)) {
        bytes_put_u8(out, '"');
        bytes_put(out, text.data, text.size);
        bytes_put_u8(out, '"');
    } else {
        put_single_quoted(out, text);
    }
}
