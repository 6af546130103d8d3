#include "storage/text/encoding.h"

#include <string.h>
#include <strings.h>

#include "storage/base/utf8.h"
#include "storage/text/quoted_text.h"

/* ---- Names --------------------------------------------------------------------------------- */

/* The first ones are in the order of the enum. */
static const struct {
    const char *name;
    enum encoding encoding;
} names[] = {
    {"utf-8", ENCODING_UTF8},       {"latin1", ENCODING_LATIN1},
    {"bytes", ENCODING_BYTES},      {"utf8", ENCODING_UTF8},
    {"latin-1", ENCODING_LATIN1},   {"iso-8859-1", ENCODING_LATIN1},
    {"iso8859-1", ENCODING_LATIN1}, {"windows-1252", ENCODING_LATIN1},
    {"cp1252", ENCODING_LATIN1},
};

bool encoding_parse(struct slice name, enum encoding *ret_encoding)
{
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strlen(names[i].name) == name.size &&
            strncasecmp(names[i].name, name.data, name.size) == 0) {
            *ret_encoding = names[i].encoding;
            return true;
        }
    }
    return false;
}

const char *encoding_name(enum encoding encoding)
{
    return names[encoding].name;
}

/* ---- UTF-8 --------------------------------------------------------------------------------- */

#define EACH_BYTE(bits) (UINT64_C(0x0101010101010101) * (bits))

/* The top bit of each byte that has none of these bits, which are below the top one. */
static uint64_t bytes_without(uint64_t word, uint8_t bits)
{
    return ~((word & EACH_BYTE(bits)) + EACH_BYTE(0x7f)) & EACH_BYTE(0x80);
}

/* How many of eight bytes are whole and valid characters of up to three bytes: 6 to 8, or 0 if any
 * of them is something else. Each mask has the top bits of the bytes that it describes. */
static size_t valid_in_word(uint64_t word)
{
    uint64_t high = word & EACH_BYTE(0x80), bit5 = word << 2;
    uint64_t leads = high & word << 1, long_leads = leads & bit5;
    uint64_t wrong = (high ^ leads) ^ (leads << 8 | long_leads << 16);

    wrong |= long_leads & word << 3;                                /* 0xf0 and above. */
    wrong |= leads & ~bit5 & bytes_without(word, 0x1e);             /* Overlong: 0xc0, 0xc1. */
    wrong |= (long_leads & bytes_without(word, 0x0f)) << 8 & ~bit5; /* Overlong: 0xe0. */
    wrong |=
        (long_leads & bytes_without(word ^ EACH_BYTE(0x0d), 0x0f)) << 8 & bit5; /* Surrogate. */
    return wrong != 0 ? 0 : 8 - (size_t)(leads >> 63) - 2 * (size_t)(long_leads >> 55 & 1);
}

size_t encoding_valid(struct slice text)
{
    size_t at = 0;

    while (at < text.size) {
        uint64_t word;
        size_t size;

        if (text.size - at >= sizeof word) {
            memcpy(&word, text.data + at, sizeof word);
            if ((word & EACH_BYTE(0x80)) == 0) {
                at += sizeof word;
                continue;
            }
            size = valid_in_word(word);
            at += size;
            if (size > 0)
                continue;
            at += (size_t)__builtin_ctzll(word & EACH_BYTE(0x80)) / 8;
        }
        size = utf8_size((const uint8_t *)text.data + at, text.size - at);
        if (size == 0)
            break;
        at += size;
    }
    return at;
}

enum err encoding_check(const char *what, struct slice text)
{
    size_t valid = encoding_valid(text);

    if (valid == text.size)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "%s is not UTF-8 (its byte %zu is 0x%02X): if it is Latin-1 or Windows-1252, "
                   "set encoding=latin1",
                   what, valid + 1, (unsigned)(uint8_t)text.data[valid]);
}

static void put_character(struct bytes *out, uint32_t code)
{
    char character[UTF8_SIZE_MAX];

    bytes_put(out, character, utf8_encode(code, character));
}

/* ---- Latin-1 and JSON ---------------------------------------------------------------------- */

static uint32_t latin1_character(uint8_t byte)
{
    static const uint16_t windows[32] = {
        0x20ac, 0x0081, 0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
        0x2039, 0x0152, 0x008d, 0x017d, 0x008f, 0x0090, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
        0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0x009d, 0x017e, 0x0178};

    return 0x80 <= byte && byte < 0xa0 ? windows[byte - 0x80] : byte;
}

size_t encoding_to_utf8(struct slice text, char *out)
{
    char character[UTF8_SIZE_MAX];
    size_t size = 0;

    while (text.size > 0) {
        size_t taken = encoding_valid(text);
        struct slice piece = {text.data, taken};

        if (taken == 0) {
            uint32_t code = latin1_character((uint8_t)text.data[taken++]);

            piece = (struct slice){character, utf8_encode(code, character)};
        }
        if (out != NULL)
            memcpy(out + size, piece.data, piece.size);
        size += piece.size;
        text = (struct slice){text.data + taken, text.size - taken};
    }
    return size;
}

void encoding_put_utf8(struct bytes *out, struct slice text)
{
    if (encoding_valid(text) == text.size) {
        bytes_put(out, text.data, text.size);
    } else {
        char *at = (char *)bytes_add(out, encoding_to_utf8(text, NULL));

        if (at != NULL)
            (void)encoding_to_utf8(text, at);
    }
}

struct slice encoding_as_utf8(struct slice text, struct bytes *scratch)
{
    if (encoding_valid(text) == text.size)
        return text;
    bytes_clear(scratch);
    encoding_put_utf8(scratch, text);
    return bytes_text(scratch);
}

void encoding_put_json(struct bytes *out, struct slice text)
{
    struct bytes scratch = {0};

    quoted_text_json_raw(out, encoding_as_utf8(text, &scratch));
    out->failed |= scratch.failed;
    bytes_fini(&scratch);
}

/* ---- Marks and wide units ------------------------------------------------------------------ */

enum { HIGH = 0xd800, LOW = 0xdc00, HALVES = 0x400, CHARACTER_MAX = 0x10ffff };

static bool is_ascii(uint8_t low, uint8_t high)
{
    return high == 0 && low != 0 && low < 0x80;
}

/* Detect the width and the byte order from the first bytes. Returns the size of the mark. */
static size_t recognize(struct encoding_reader *reader, const uint8_t *first, size_t size)
{
    static const struct {
        const char *bytes;
        uint8_t size, width;
        bool big_endian;
    } marks[] = {{"\xef\xbb\xbf", 3, 1, false},
                 {"\xff\xfe\0\0", 4, 4, false},
                 {"\0\0\xfe\xff", 4, 4, true},
                 {"\xff\xfe", 2, 2, false},
                 {"\xfe\xff", 2, 2, true}};

    reader->width = 1;
    if (size == 4 && first[0] != 0 && first[0] < 0x80 && first[1] != 0)
        return 0;
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
        if (size >= marks[i].size && memcmp(first, marks[i].bytes, marks[i].size) == 0) {
            reader->width = marks[i].width;
            reader->big_endian = marks[i].big_endian;
            return marks[i].size;
        }
    }
    if (size < 4)
        return 0;
    reader->big_endian = is_ascii(first[1], first[0]) && is_ascii(first[3], first[2]);
    if (reader->big_endian || (is_ascii(first[0], first[1]) && is_ascii(first[2], first[3])))
        reader->width = 2;
    return 0;
}

bool encoding_is_wide(struct slice start)
{
    struct encoding_reader reader = {0};

    (void)recognize(&reader, (const uint8_t *)start.data, start.size);
    return reader.width > 1;
}

/* A lone surrogate is encoded like a character, which gives invalid UTF-8 on purpose. */
static void put_unit(struct encoding_reader *reader, uint32_t unit, struct bytes *out)
{
    uint32_t high = reader->high;

    reader->high = 0;
    if (high != 0 && LOW <= unit && unit < LOW + HALVES)
        unit = 0x10000 + (high - HIGH) * HALVES + (unit - LOW);
    else if (high != 0)
        put_character(out, high);
    if (HIGH <= unit && unit < LOW)
        reader->high = (uint16_t)unit;
    else
        put_character(out, unit <= CHARACTER_MAX ? unit : HIGH);
}

static void put_piece(struct encoding_reader *reader, struct slice piece, struct bytes *out)
{
    if (reader->width == 1) {
        bytes_put(out, piece.data, piece.size);
        return;
    }
    for (size_t i = 0; i < piece.size; i++) {
        uint32_t unit = 0;

        reader->held[reader->held_size++] = (uint8_t)piece.data[i];
        if (reader->held_size < reader->width)
            continue;
        for (int at = 0; at < reader->width; at++)
            unit = unit << 8 | reader->held[reader->big_endian ? at : reader->width - 1 - at];
        reader->held_size = 0;
        put_unit(reader, unit, out);
    }
}

struct slice encoding_read(struct encoding_reader *reader, struct slice piece, bool last,
                           struct bytes *scratch)
{
    bytes_clear(scratch);
    if (reader->width == 0) {
        size_t before = reader->held_size, mark;
        char first[sizeof reader->held];

        for (size_t i = 0; i < piece.size && reader->held_size < sizeof first; i++)
            reader->held[reader->held_size++] = (uint8_t)piece.data[i];
        if (reader->held_size < sizeof first && !last)
            return (struct slice){"", 0};
        mark = recognize(reader, reader->held, reader->held_size);
        memcpy(first, reader->held, sizeof first);
        reader->held_size = 0;
        if (mark < before)
            put_piece(reader, (struct slice){first + mark, before - mark}, scratch);
        else if (mark > before)
            piece = (struct slice){piece.data + (mark - before), piece.size - (mark - before)};
    }
    if (reader->width == 1 && scratch->size == 0)
        return piece;
    put_piece(reader, piece, scratch);
    if (last && (reader->held_size > 0 || reader->high != 0)) {
        put_character(scratch, HIGH);
        reader->held_size = 0;
        reader->high = 0;
    }
    return (struct slice){scratch->size > 0 ? (const char *)scratch->data : "", scratch->size};
}
