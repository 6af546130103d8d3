/*
 * encoding.h - how incoming text is decoded, and how outgoing text becomes UTF-8.
 *
 *     bytes --encoding_read()--> lines or records --encoding_check()--> rows
 *
 * The first step removes a byte order mark and converts UTF-16. A line that is then valid UTF-8 is
 * always read as UTF-8, so old and new senders can share a port or a file. The user chooses what
 * happens to any other line (`enum encoding`): it is rejected, its invalid bytes are converted
 * from Latin-1, or it is left as it is.
 *
 * Memory  Only the caller's `struct bytes` allocates, and its `failed` reports a lack of memory.
 * Thread  Any.
 */
#ifndef STORAGE_TEXT_ENCODING_H
#define STORAGE_TEXT_ENCODING_H

#include "storage/base/attrs.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"

/* What becomes of a line that is not UTF-8. */
enum encoding {
    ENCODING_UTF8,   /* It is refused. */
    ENCODING_LATIN1, /* It is stored as encoding_to_utf8() converts it. */
    ENCODING_BYTES,  /* It is stored unchanged, for exports and series that have such bytes. */
};

#define ENCODING_NAMES "utf-8, latin1 or bytes"

/** Parse one of ENCODING_NAMES or an alias ("ISO-8859-1", "windows-1252"), in any case. */
bool encoding_parse(struct slice name, enum encoding *ret_encoding);
/** Return the name in ENCODING_NAMES, as a static string. */
const char *encoding_name(enum encoding encoding);

/** How many bytes at the start of `text` are whole and valid UTF-8 characters. */
size_t encoding_valid(struct slice text);

/** Fail with ERR_INVALID unless the text is UTF-8. The message is "WHAT is not UTF-8 (byte 0xE4
 * ...)", with a remedy. */
MUST_CHECK enum err encoding_check(const char *what, struct slice text);

enum { ENCODING_GROWTH_MAX = 3 }; /* Bytes of UTF-8 for one byte that is converted. */

/**
 * Turn any bytes into UTF-8, and return its size. With `out` NULL, only measure it.
 *
 * Valid characters stay, and each other byte is read as Latin-1; 0x80 to 0x9f as in Windows-1252,
 * which has the euro sign there. So what becomes of a name does not depend on the rest of its line.
 * This is the only such conversion, and the three functions below call it.
 */
size_t encoding_to_utf8(struct slice text, char *out);
/** Append a text as UTF-8. */
void encoding_put_utf8(struct bytes *out, struct slice text);
/** Return the text itself if it is UTF-8, or else its conversion, which replaces the contents of
 * `scratch`. It is empty if `scratch->failed` is set. */
struct slice encoding_as_utf8(struct slice text, struct bytes *scratch);
/** Append a text as a JSON string in UTF-8, with its quotes. */
void encoding_put_json(struct bytes *out, struct slice text);

/** Whether encoding_read() takes a text with this start for UTF-16 or UTF-32. */
bool encoding_is_wide(struct slice start);

/** The state of a text that arrives in pieces. A zeroed struct is at its start. */
struct encoding_reader {
    uint8_t width; /* Bytes of a unit: 1, 2 (UTF-16) or 4 (UTF-32); 0: not known yet. */
    bool big_endian;
    uint8_t held[4], held_size; /* The first bytes of the text, or of a unit that was cut. */
    uint16_t high;              /* A surrogate that waits for its other half; 0: none. */
};

/**
 * Decode the next piece, which may end anywhere. A byte order mark is removed. UTF-16 and UTF-32
 * are converted to UTF-8. They are recognized by their mark, and UTF-16 also by two ASCII
 * characters at its start. An incomplete character becomes bytes that encoding_check() rejects.
 *
 * Returns text that is borrowed from `piece`, or from `scratch`, which is cleared first. It has at
 * most 3 / 2 * piece.size + 12 bytes.
 */
struct slice encoding_read(struct encoding_reader *reader, struct slice piece, bool last,
                           struct bytes *scratch);

#endif
