#include "client/common/formats/line_text.h"

#include <string.h>
#ifdef __SSE2__
#include <emmintrin.h>
#endif

#include "client/common/formats/line_parse.h"
#include "storage/text/quote.h"

const char *line_text_plain(const char *at, const char *end)
{
#ifdef __SSE2__
    for (; end - at >= 64; at += 64) {
        const __m128i *block = (const __m128i *)(const void *)at, zero = _mm_setzero_si128();
        __m128i low = _mm_and_si128(_mm_cmpgt_epi8(_mm_loadu_si128(block), zero),
                                    _mm_cmpgt_epi8(_mm_loadu_si128(block + 1), zero));
        __m128i high = _mm_and_si128(_mm_cmpgt_epi8(_mm_loadu_si128(block + 2), zero),
                                     _mm_cmpgt_epi8(_mm_loadu_si128(block + 3), zero));

        if (_mm_movemask_epi8(_mm_and_si128(low, high)) != 0xffff)
            break;
    }
#endif
    for (uint64_t word; end - at >= 8; at += 8) {
        memcpy(&word, at, sizeof word);
        if (((word | (word - UINT64_C(0x0101010101010101))) & UINT64_C(0x8080808080808080)) != 0)
            break;
    }
    while (at < end && (signed char)*at > 0)
        at++;
    return at;
}

enum err line_text_check_name(const char *what, struct slice name)
{
    if (name.size == 0 || memchr(name.data, '\0', name.size) == NULL)
        return ERR_OK;
    return err_set(ERR_INVALID, "%s name \"%s\" must not contain a NUL byte", what,
                   quote(name).text);
}

enum err line_text_check_head(struct slice table, const struct tag *tags, size_t count)
{
    enum err err = line_text_check_name("table", table);

    for (size_t i = 0; i < count && err == ERR_OK; i++)
        err = line_text_check_name("tag", tags[i].name);
    return err;
}

static enum err parse_latin1(struct line_parser *parser, struct line *line)
{
    struct slice text = encoding_as_utf8(parser->raw, &parser->converted);
    struct line_parse parse;

    if (text.data == parser->raw.data)
        return ERR_OK;
    if (parser->converted.failed)
        return err_set(ERR_NO_MEMORY, "no memory to read a line as Latin-1");
    return line_parse(parser, text.data, text.data + text.size, line, &parse);
}

enum err line_text_check(struct line_parser *parser, struct line *line)
{
    enum err err = ERR_OK;

    if (memchr(parser->raw.data, '\0', parser->raw.size) != NULL) {
        err = line_text_check_head(line->table, line->tags, line->tag_count);
        for (uint32_t i = 0; i < line->field_count && err == ERR_OK; i++)
            err = line_text_check_name("field", line->fields[i].name);
    }
    if (err != ERR_OK || parser->encoding == ENCODING_BYTES)
        return err;
    if (parser->encoding == ENCODING_UTF8)
        return encoding_check("the line", parser->raw);
    return parse_latin1(parser, line);
}

enum err line_text_refuse_key(struct slice table, const struct tag *tags, size_t count)
{
    struct slice longest = {"", 0};
    size_t most = 0;

    for (size_t i = 0; i < count; i++) {
        for (size_t other = 0; other < i; other++) {
            if (slice_equal(tags[i].name, tags[other].name))
                return err_set(ERR_INVALID, "series of table \"%s\": duplicate tag \"%s\"",
                               quote(table).text, quote(tags[i].name).text);
        }
        if (tags[i].name.size + tags[i].value.size > most) {
            most = tags[i].name.size + tags[i].value.size;
            longest = tags[i].name;
        }
    }
    return err_set(ERR_INVALID,
                   "the series key is longer than %d bytes; its longest tag is \"%s\", with %zu: "
                   "write long text as a string field",
                   KEY_SIZE_MAX, quote(longest).text, most);
}
