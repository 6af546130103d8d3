#include "client/postgresql/strings.h"

#include <common/string.h>
#include <mb/pg_wchar.h>
#include <utils/builtins.h>

#include "storage/base/utf8.h"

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

static char *quote(const char *string, char mark)
{
    StringInfoData out;

    initStringInfo(&out);
    appendStringInfoChar(&out, mark);
    for (; *string != '\0'; string++) {
        if (*string == mark || *string == '\\' || *string == '\n')
            appendStringInfoChar(&out, '\\');
        appendStringInfoChar(&out, *string == '\n' ? 'n' : *string);
    }
    appendStringInfoChar(&out, mark);
    return out.data;
}

char *strings_quote_name(const char *name)
{
    return quote(name, '"');
}

/* Without its unit, a time in 1970 might be refused as a number of seconds. */
char *strings_time(int64 time_ns)
{
    const int64 year_ns = INT64CONST(31536000000000000);

    return psprintf(INT64_FORMAT "%s", time_ns, time_ns > 0 && time_ns < year_ns ? "ns" : "");
}

char *strings_quote_text(const char *string)
{
    return quote(string, '\'');
}

char *strings_printable(const char *statement)
{
    int size = (int)strlen(statement);
    StringInfoData out;

    initStringInfo(&out);
    for (int at = 0; at < size;) {
        int valid = pg_encoding_verifymbstr(GetDatabaseEncoding(), statement + at, size - at);

        appendBinaryStringInfo(&out, statement + at, valid);
        at += valid;
        if (at < size)
            appendStringInfo(&out, "\\x%02X", (unsigned char)statement[at++]);
    }
    return out.data;
}

int strings_find(const List *strings, const char *string)
{
    ListCell *cell;

    foreach (cell, strings) {
        if (strcmp(lfirst(cell), string) == 0)
            return foreach_current_index(cell);
    }
    return -1;
}

int strings_add_unique(List **strings, const char *string)
{
    int at = strings_find(*strings, string);

    if (at >= 0)
        return at;
    *strings = lappend(*strings, (char *)string);
    return list_length(*strings) - 1;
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

/* Millrace reads Latin-1 as Windows-1252. Returns 0 if that lacks the character. */
static char latin1_byte(pg_wchar character)
{
    static const uint16 from_0x80[] = {
        0x20ac, 0x0081, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
        0x2039, 0x0152, 0x008d, 0x017d, 0x008f, 0x0090, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
        0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x009d, 0x017e, 0x0178};

    if (character < 0x80 || (character >= 0xa0 && character <= 0xff))
        return (char)character;
    for (size_t i = 0; i < lengthof(from_0x80); i++) {
        if (from_0x80[i] == character)
            return (char)(0x80 + i);
    }
    return 0;
}

static int count_latin1(const char *string)
{
    int count = 0;

    for (const unsigned char *at = (const void *)string; *at != '\0'; at += pg_utf_mblen(at))
        count += IS_HIGHBIT_SET(latin1_byte(utf8_to_unicode(at))) != 0;
    return count;
}

bool strings_has_known_spellings(const char *string)
{
    return pg_is_ascii(string) ||
           (GetDatabaseEncoding() == PG_UTF8 && strstr(string, REPLACEMENT) == NULL &&
            pg_verifymbstr(string, (int)strlen(string), true) &&
            count_latin1(string) <= STRINGS_LATIN1_MAX);
}

/* Bit N of `choice` says whether the Nth character that Latin-1 has beyond ASCII is a single byte.
 * Returns NULL if the bytes are shown as another text, as those of "Ã¶" are shown as "ö". */
static char *spell(const char *string, unsigned choice)
{
    char *bytes = palloc(strlen(string) + 1), *end = bytes;
    int shown = 0;

    for (const unsigned char *at = (const void *)string; *at != '\0'; at += pg_utf_mblen(at)) {
        char byte = latin1_byte(utf8_to_unicode(at));

        if (IS_HIGHBIT_SET(byte) && (choice & 1) != 0)
            *end++ = byte;
        else
            end = mempcpy(end, at, (size_t)pg_utf_mblen(at));
        choice >>= IS_HIGHBIT_SET(byte) ? 1 : 0;
    }
    *end = '\0';
    for (const char *at = bytes; at < end; shown++)
        at += Max(1, utf8_size((const uint8_t *)at, (size_t)(end - at)));
    return shown == pg_mbstrlen(string) ? bytes : NULL;
}

List *strings_other_spellings(const char *string)
{
    unsigned choices = strings_has_known_spellings(string) ? 1u << count_latin1(string) : 0;
    List *spellings = NIL;

    for (unsigned choice = 1; choice < choices; choice++) {
        char *bytes = spell(string, choice);

        if (bytes != NULL)
            spellings = lappend(spellings, bytes);
    }
    return spellings;
}
