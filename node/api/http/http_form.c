#include "node/api/http/http_form.h"

#include "storage/text/hex.h"

/* Return the offset of the first `sign` from `at` on, or the size of the text if there is none. */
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

/* Return the offset of the first `word` from `at` on, or the size of the text if there is none. */
static size_t find_word(struct slice text, size_t at, const char *word, size_t size)
{
    const char *found = at < text.size ? memmem(text.data + at, text.size - at, word, size) : NULL;

    return found != NULL ? (size_t)(found - text.data) : text.size;
}

/* Whether the headers of a part give it this name. `head` includes their last line ending. */
static bool is_named(struct slice head, const char *name)
{
    size_t size = strlen(name);

    for (size_t at = 1; (at = find_word(head, at, "name=", 5)) < head.size;) {
        /* This rules out filename=. */
        bool alone = head.data[at - 1] == ' ' || head.data[at - 1] == ';';

        at += head.data[at + 5] == '"' ? 6 : 5;
        if (alone)
            return head.size - at > size && memcmp(head.data + at, name, size) == 0 &&
                   memchr("\";\r", head.data[at + size], 3) != NULL;
    }
    return false;
}

/* The boundary is taken from the first delimiter in the body, not from the Content-Type. */
struct slice http_form_find_part(struct slice body, const char *name)
{
    enum { BOUNDARY_MAX = 70 };
    char fence[4 + BOUNDARY_MAX] = "\r\n";
    size_t first = find_word(body, 0, "--", 2), at = find(body, first, '\r');
    size_t size = 2 + at - first, end;

    if (at == body.size || size > sizeof fence)
        return (struct slice){0};
    memcpy(fence + 2, body.data + first, at - first);
    for (; (end = find_word(body, at, fence, size)) < body.size; at = end + size) {
        struct slice part = {body.data + at, end - at};
        size_t blank = find_word(part, 0, "\r\n\r\n", 4);

        if (blank < part.size && is_named((struct slice){part.data, blank + 2}, name))
            return (struct slice){part.data + blank + 4, part.size - blank - 4};
    }
    return (struct slice){0};
}

bool http_form_decode(struct slice value, char *text, size_t capacity)
{
    size_t size = 0;

    for (size_t at = 0; at < value.size; at++) {
        int c = value.data[at] == '+' ? ' ' : (unsigned char)value.data[at];

        if (c == '%') {
            c = at + 2 < value.size ? hex_byte(value.data + at + 1) : -1;
            at += 2;
        }
        if (c <= 0 || size + 1 == capacity) {
            text[0] = '\0';
            return false;
        }
        text[size++] = (char)c;
    }
    text[size] = '\0';
    return true;
}
