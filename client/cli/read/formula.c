#include "client/cli/read/formula.h"

#include <string.h>

bool formula_needs_escape(struct slice text)
{
    static const char *const full_width[] = {"\xef\xbc\x9d", "\xef\xbc\x8b", "\xef\xbc\x8d",
                                             "\xef\xbc\xa0"};
    size_t at = 0;

    if (text.size == 0 || ((unsigned char)*text.data > '@' && *text.data != *full_width[0]))
        return false;
    while (at < text.size && text.data[at] == FORMULA_ESCAPE)
        at++;
    while (at < text.size && text.data[at] == ' ')
        at++;
    if (at < text.size && text.data[at] != '\0' && strchr("=+-@\t\r\n", text.data[at]) != NULL)
        return true;
    for (size_t i = 0; i < sizeof full_width / sizeof *full_width && text.size - at >= 3; i++)
        if (memcmp(text.data + at, full_width[i], 3) == 0)
            return true;
    return false;
}

bool formula_unescape(struct slice *text)
{
    if (text->size == 0 || *text->data != FORMULA_ESCAPE || !formula_needs_escape(*text))
        return false;
    *text = (struct slice){text->data + 1, text->size - 1};
    return true;
}
