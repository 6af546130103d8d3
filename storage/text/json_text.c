#include "storage/text/json_text.h"

#include <stdint.h>

#include "storage/base/utf8.h"
#include "storage/text/hex.h"

static enum err bad(const struct json_text *json, const char *what)
{
    return err_set(ERR_INVALID, "JSON: %s at byte %zu", what, (size_t)(json->at - json->start) + 1);
}

/* ---- Words --------------------------------------------------------------------------------- */

static inline char peek(struct json_text *json)
{
    for (const char *at = json->at; at < json->end; json->at = ++at) {
        if ((unsigned char)*at > ' ' || (*at != ' ' && *at != '\t' && *at != '\r' && *at != '\n'))
            return *at;
    }
    return '\0';
}

char json_text_peek(struct json_text *json)
{
    return peek(json);
}

static inline bool take(struct json_text *json, char wanted)
{
    if (peek(json) != wanted)
        return false;
    json->at++;
    return true;
}

static bool take_word(struct json_text *json, const char *word)
{
    size_t size = strlen(word);

    if ((size_t)(json->end - json->at) < size || memcmp(json->at, word, size) != 0)
        return false;
    json->at += size;
    return true;
}

/* ---- Strings ------------------------------------------------------------------------------- */

static bool take_hex(struct json_text *json, uint32_t *ret_number)
{
    int high, low;

    if (json->end - json->at < 4)
        return false;
    high = hex_byte(json->at);
    low = hex_byte(json->at + 2);
    if (high < 0 || low < 0)
        return false;
    json->at += 4;
    *ret_number = (uint32_t)(high << 8 | low);
    return true;
}

/* Read the digits after "\u". A pair of surrogates makes one character; */
static bool take_unicode(struct json_text *json)
{
    uint32_t code, low;

    if (!take_hex(json, &code))
        return false;
    if (code >= 0xd800 && code < 0xe000) {
        const char *after = json->at;

        if (code < 0xdc00 && take_word(json, "\\u") && take_hex(json, &low) && low >= 0xdc00 &&
            low < 0xe000)
            code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        else if (json->keeps_surrogates)
            json->at = after;
        else
            return false;
    }
    json->scratch += utf8_encode(code, json->scratch);
    return true;
}

static bool take_escape(struct json_text *json)
{
    static const char names[] = "\"\\/bfnrt", bytes[] = "\"\\/\b\f\n\r\t";
    const char *found;
    char c = json->at < json->end ? *json->at++ : '\0';

    if (c == 'u')
        return take_unicode(json);
    found = c == '\0' ? NULL : strchr(names, c);
    if (found == NULL)
        return false;
    *json->scratch++ = bytes[found - names];
    return true;
}

static enum err read_string(struct json_text *json, struct slice *ret)
{
    const char *start, *plain;
    char *scratch = json->scratch;

    if (!take(json, '"'))
        return bad(json, "expected a string");
    start = plain = json->at;
    while (json->at < json->end && *json->at != '"') {
        if ((unsigned char)*json->at < 0x20)
            return bad(json, "a control character in a string");
        if (*json->at++ != '\\')
            continue;
        memcpy(json->scratch, plain, (size_t)(json->at - 1 - plain));
        json->scratch += json->at - 1 - plain;
        if (!take_escape(json))
            return bad(json, "an unknown escape");
        plain = json->at;
    }
    if (json->at == json->end)
        return bad(json, "unterminated string");
    if (plain == start) {
        *ret = (struct slice){start, (size_t)(json->at - start)};
    } else {
        memcpy(json->scratch, plain, (size_t)(json->at - plain));
        json->scratch += json->at - plain;
        *ret = (struct slice){scratch, (size_t)(json->scratch - scratch)};
    }
    json->at++;
    return ERR_OK;
}

/* Read a string that has no escape, eight bytes at a time. False: it needs read_string(). */
static inline bool take_plain_string(struct json_text *json, struct slice *ret)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    const char *start = json->at + 1, *at = start;

    for (uint64_t word, found; json->end - at >= 8; at += 8) {
        memcpy(&word, at, sizeof word);
        /* A borrow in the subtraction can flag later bytes too, but the first flag is exact. */
        found =
            (((word ^ ones * '"') - ones) | ((word ^ ones * '\\') - ones) | (word - ones * ' ')) &
            ~word & ones << 7;
        if (found != 0) {
            at += __builtin_ctzll(found) / 8;
            break;
        }
    }
    while (at < json->end && *at != '"' && *at != '\\' && (unsigned char)*at >= ' ')
        at++;
    if (at == json->end || *at != '"' || json->as_bytes)
        return false;
    *ret = (struct slice){start, (size_t)(at - start)};
    json->at = at + 1;
    return true;
}

/* Turn the characters of a string, which may be in `scratch` already, into bytes there. */
static enum err narrow(struct json_text *json, char *scratch, struct slice *text)
{
    json->scratch = scratch;
    for (size_t i = 0; i < text->size; i++) {
        unsigned byte = (unsigned char)text->data[i];

        if (byte >= 0x80 && ((byte & 0xfe) != 0xc2 || ++i == text->size))
            return bad(json, "a character above U+00FF in a row of \"encoding\":\"bytes\"");
        *json->scratch++ = (char)(byte < 0x80 ? byte : byte << 6 | (text->data[i] & 0x3f));
    }
    *text = (struct slice){scratch, (size_t)(json->scratch - scratch)};
    return ERR_OK;
}

/* ---- Values -------------------------------------------------------------------------------- */

static bool ends_word(char c)
{
    static const bool marks[256] = {[','] = true, [':'] = true, ['"'] = true, ['{'] = true,
                                    ['}'] = true, ['['] = true, [']'] = true};

    return (unsigned char)c <= ' ' || marks[(unsigned char)c];
}

/* How many of the next eight bytes are digits, points or minus signs, as far as they go. */
static inline size_t count_numeric(const char *at)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    uint64_t word;

    memcpy(&word, at, sizeof word);
    word = ((word - ones * '-') | (word + ones * (0x7f - '9')) | word) & ones << 7;
    return word != 0 ? (size_t)__builtin_ctzll(word) / 8 : 8;
}

enum err json_text_scalar(struct json_text *json, struct slice *ret_text)
{
    char *scratch = json->scratch;
    const char *start, *at;

    if (peek(json) == '"') {
        enum err err = take_plain_string(json, ret_text) ? ERR_OK : read_string(json, ret_text);

        return err == ERR_OK && json->as_bytes ? narrow(json, scratch, ret_text) : err;
    }
    start = json->at;
    at = start + (json->end - start >= 8 ? count_numeric(start) : 0);
    while (at < json->end && !ends_word(*at))
        at++;
    json->at = at;
    *ret_text = (struct slice){start, (size_t)(at - start)};
    return at > start ? ERR_OK : bad(json, "expected a value");
}

enum err json_text_skip(struct json_text *json)
{
    char c = json_text_peek(json), *scratch = json->scratch;
    bool quoted = false;
    size_t depth = 0;

    if (c != '{' && c != '[') {
        struct slice text;
        enum err err = json_text_scalar(json, &text);

        json->scratch = scratch;
        return err;
    }
    for (const char *at = json->at; at < json->end; at++) {
        if (*at == '"') {
            quoted = !quoted;
        } else if (quoted) {
            at += *at == '\\' && at + 1 < json->end;
        } else if (*at == '{' || *at == '[') {
            depth++;
        } else if ((*at == '}' || *at == ']') && --depth == 0) {
            json->at = at + 1;
            return ERR_OK;
        }
    }
    return bad(json, "unterminated object or array");
}

/* Go to the next element between `opening` and `closing`. A comma may follow the last. */
static inline enum err next(struct json_text *json, bool *first, char opening, char closing)
{
    bool parted = take(json, *first ? opening : ',');

    if (*first && !parted)
        return bad(json, opening == '{' ? "expected an object" : "expected an array");
    *first = false;
    if (take(json, closing))
        return ERR_END;
    if (parted)
        return ERR_OK;
    return bad(json, closing == '}' ? "expected \",\" or \"}\"" : "expected \",\" or \"]\"");
}

enum err json_text_member(struct json_text *json, bool *first, struct slice *ret_name)
{
    enum err err = next(json, first, '{', '}');

    if (err == ERR_OK && peek(json) != '"')
        return bad(json, "expected a name in double quotes");
    if (err == ERR_OK && !take_plain_string(json, ret_name))
        err = json_text_scalar(json, ret_name);
    if (err == ERR_OK && !take(json, ':'))
        return bad(json, "expected \":\"");
    (void)peek(json);
    return err;
}

enum err json_text_element(struct json_text *json, bool *first)
{
    return next(json, first, '[', ']');
}

enum err json_text_item(struct json_text *json, bool *first, struct slice *ret_text)
{
    enum err err = json_text_element(json, first);

    return err == ERR_OK ? json_text_scalar(json, ret_text) : err;
}
