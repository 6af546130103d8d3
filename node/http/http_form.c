#include "node/http/http_form.h"

/* The place of the first `sign` from `at` on, or the end. */
static size_t find(struct slice text, size_t at, char sign)
{
    const char *found = at < text.size ? memchr(text.data + at, sign, text.size - at) : NULL;

    return found != NULL ? (size_t)(found - text.data) : text.size;
}

struct slice http_form_of_url(struct slice url)
{
    size_t at = find(url, 0, '?') + 1;

    if (at > url.size)
        return (struct slice){"", 0};
    return (struct slice){url.data + at, find(url, at, '#') - at};
}

struct slice http_form_find(struct slice form, const char *name)
{
    size_t size = strlen(name);

    for (size_t at = 0, end; at < form.size; at = end + 1) {
        end = find(form, at, '&');
        if (end - at > size && form.data[at + size] == '=' &&
            memcmp(form.data + at, name, size) == 0)
            return (struct slice){form.data + at + size + 1, end - at - size - 1};
    }
    return (struct slice){0};
}

static int hex_value(char c)
{
    if ('0' <= c && c <= '9')
        return c - '0';
    c = (char)(c | 0x20);
    return 'a' <= c && c <= 'f' ? c - 'a' + 10 : -1;
}

bool http_form_decode(struct slice value, char *text, size_t room)
{
    size_t size = 0;

    for (size_t at = 0; at < value.size; at++) {
        int c = value.data[at] == '+' ? ' ' : (unsigned char)value.data[at];

        if (c == '%') {
            int high = at + 2 < value.size ? hex_value(value.data[at + 1]) : -1;
            int low = high < 0 ? -1 : hex_value(value.data[at + 2]);

            c = low < 0 ? 0 : high * 16 + low;
            at += 2;
        }
        if (c == 0 || size + 1 == room) {
            text[0] = '\0';
            return false;
        }
        text[size++] = (char)c;
    }
    text[size] = '\0';
    return true;
}
