#include "client/cli/read/cutter.h"

enum { AT_START, IN_PLAIN, IN_QUOTES, AT_QUOTE, AT_ESCAPE };
enum { PLAIN_MAX = 4096 }; /* A text may have no line feed at all. */

static size_t cut(struct cutter *cutter, size_t size)
{
    *cutter = (struct cutter){.doubted = cutter->doubted > size ? cutter->doubted - size : 0};
    return size;
}

/* The quote was a slip. The line that has shown it may be good, with quotes of its own. */
static size_t cut_first_line(struct cutter *cutter, struct slice text)
{
    cutter->doubted = cutter->seen;
    while (text.data[cutter->doubted - 1] != '\n' && text.data[cutter->doubted - 1] != '\r')
        cutter->doubted--;
    return cut(cutter, cutter->first_line);
}

/* The size of the first line, if nothing in it needs a closer look; else 0. */
static size_t plain_line(struct slice text)
{
    const char *end = memchr(text.data, '\n', text.size < PLAIN_MAX ? text.size : PLAIN_MAX);
    size_t size = end == NULL ? 0 : (size_t)(end - text.data);

    if (size == 0 || memchr(text.data, '"', size) != NULL ||
        memchr(text.data, '\r', size - 1) != NULL)
        return 0;
    return size + 1;
}

size_t cutter_csv(struct cutter *cutter, struct slice text, bool more, char separator, bool lone_cr)
{
    size_t plain = cutter->seen == 0 ? plain_line(text) : 0;

    if (plain > 0)
        return cut(cutter, plain);
    for (; cutter->seen < text.size; cutter->seen++) {
        size_t size = cutter->seen + 1;
        char c = text.data[cutter->seen];

        if (c == '\r' && size == text.size && more)
            return 0;
        if (c == '\n' || (c == '\r' && lone_cr && (size == text.size || text.data[size] != '\n'))) {
            if (cutter->state != IN_QUOTES || cutter->doubted > 0)
                return cut(cutter, size);
            if (cutter->first_line == 0)
                cutter->first_line = size;
        } else if (cutter->state == IN_QUOTES) {
            cutter->state = c == '"' ? AT_QUOTE : IN_QUOTES;
        } else if (separator != 0 ? c == separator : c == ',' || c == ';' || c == '\t') {
            cutter->state = AT_START;
        } else if (c == '"' && cutter->state != IN_PLAIN) {
            cutter->state = IN_QUOTES;
        } else if (c != ' ' && c != '\r') {
            if (cutter->state == AT_QUOTE && cutter->first_line > 0)
                return cut_first_line(cutter, text);
            cutter->state = IN_PLAIN;
        }
    }
    if (more)
        return 0;
    if (cutter->state == IN_QUOTES && cutter->first_line > 0)
        return cut_first_line(cutter, text);
    return cut(cutter, text.size);
}

size_t cutter_json(struct cutter *cutter, struct slice text, bool more)
{
    bool object = text.data[0] == '{';

    if (text.data[0] != '\0' && strchr(" \t\r\n,[]", text.data[0]) != NULL)
        return 1;
    for (size_t at = cutter->seen; at < text.size; at++) {
        char c = text.data[at];

        if (c == '\n' && (!object || cutter->state != AT_START))
            return cut(cutter, at);
        if (cutter->state == IN_QUOTES)
            cutter->state = c == '"' ? AT_START : c == '\\' ? AT_ESCAPE : IN_QUOTES;
        else if (cutter->state == AT_ESCAPE || c == '"')
            cutter->state = IN_QUOTES;
        else if (c == '{' && at > 0 && text.data[at - 1] == '\n')
            return cut(cutter, at);
        else if (c == '{')
            cutter->depth++;
        else if (c == '}' && object && --cutter->depth == 0)
            return cut(cutter, at + 1);
    }
    cutter->seen = text.size;
    return more ? 0 : cut(cutter, text.size);
}
