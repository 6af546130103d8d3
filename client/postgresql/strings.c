#include "client/postgresql/strings.h"

#include <common/string.h>
#include <mb/pg_wchar.h>
#include <utils/builtins.h>

#define REPLACEMENT "\xef\xbf\xbd"

static char *replace_nuls(const char *data, int *size)
{
    StringInfoData out;

    initStringInfo(&out);
    for (int i = 0; i < *size; i++) {
        if (data[i] == '\0')
            appendStringInfoString(&out, REPLACEMENT);
        else
            appendStringInfoChar(&out, data[i]);
    }
    *size = out.len;
    return out.data;
}

text *strings_from_utf8(const char *data, int size)
{
    const char *converted;

    if (size <= 0)
        return cstring_to_text("");
    if (memchr(data, '\0', (size_t)size) != NULL)
        data = replace_nuls(data, &size);
    converted = pg_any_to_server(data, size, PG_UTF8);
    return converted == data ? cstring_to_text_with_len(data, size) : cstring_to_text(converted);
}

const char *strings_to_utf8(const char *string)
{
    return pg_server_to_any(string, (int)strlen(string), PG_UTF8);
}

char *strings_message(const char *message)
{
    char *copy = pstrdup(message);

    if (GetDatabaseEncoding() == PG_UTF8 && pg_verifymbstr(copy, (int)strlen(copy), true))
        return copy;
    for (char *at = copy; *at != '\0'; at++) {
        if (IS_HIGHBIT_SET(*at))
            *at = '?';
    }
    return copy;
}

char *strings_quote_name(const char *name)
{
    StringInfoData out;

    initStringInfo(&out);
    appendStringInfoChar(&out, '"');
    for (; *name != '\0'; name++) {
        if (*name == '"' || *name == '\\' || *name == '\n')
            appendStringInfoChar(&out, '\\');
        appendStringInfoChar(&out, *name == '\n' ? 'n' : *name);
    }
    appendStringInfoChar(&out, '"');
    return out.data;
}

char *strings_join(List *strings, const char *separator)
{
    StringInfoData out;
    ListCell *cell;

    initStringInfo(&out);
    foreach (cell, strings) {
        appendStringInfoString(&out, foreach_current_index(cell) > 0 ? separator : "");
        appendStringInfoString(&out, lfirst(cell));
    }
    return out.data;
}

/* Millrace reads Latin-1 as Windows-1252, all of whose characters are within these ranges. */
static bool may_be_latin1(pg_wchar character)
{
    return character <= 0x2dc || (character >= 0x2013 && character <= 0x2122);
}

enum spelling strings_spelling(const char *string)
{
    const unsigned char *at = (const unsigned char *)string;

    if (pg_is_ascii(string))
        return SPELLING_UNIQUE;
    if (GetDatabaseEncoding() != PG_UTF8 || strstr(string, REPLACEMENT) != NULL ||
        !pg_verifymbstr(string, (int)strlen(string), true))
        return SPELLING_UNKNOWN;
    for (; *at != '\0'; at += pg_utf_mblen(at)) {
        if (!may_be_latin1(utf8_to_unicode(at)))
            return SPELLING_UNIQUE;
    }
    return SPELLING_LATIN1;
}
