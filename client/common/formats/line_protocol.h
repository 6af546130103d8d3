/*
 * line_protocol.h - one line of text at a time, into slices; nothing allocated per line.
 *
 *     table[,tag=value...] field=value[,field=value...] [time]
 *
 *     |<----- head ----->| |<-------- fields -------->|
 *
 * What InfluxDB 1.x and 2.x take is taken, what they refuse is refused:
 *
 *   names    \, \= and "\ " are the bare byte, and so is \" in tables and fields. A backslash
 *            before anything else is itself. With `v3`, as in InfluxDB 3, \\ is one backslash, and
 *            \" and a table's \= stay as they are. No name or tag value is empty. No name has a
 *            NUL.
 *   text     UTF-8, or as `encoding` says. A byte order mark before a line is passed over.
 *   values   float: 1.5 1. .5 -1e3; integer: 1i; unsigned: 1u; boolean: t T true True TRUE f F
 *            false False FALSE; string: "...", in which \" and \\ are escapes and newlines are
 *            text. Ranges are checked. +1, 0x1, 1_0, NaN and Inf are no numbers.
 *   time     An optional minus and digits, in the unit of line_parser_init(), from 1677-09-21 to
 *            2262-04-11 (int64 nanoseconds). Without one, has_time is false.
 *   lines    They end with \n or \r\n outside of strings. Blank lines and those that start with #
 *            are passed over. Spaces and tabs before a line and between its parts do not matter.
 *   twice    A tag that comes twice in a line is refused. A field that does is returned twice: the
 *            later one counts.
 *
 * With `extended`, a line can express any row of the C library: inf and -inf are floats, and \xHH
 * in a name or tag value is that byte, unless it is NUL.
 *
 * A bad line ends where a good one would. When that cannot be told, because a string is never
 * closed, it ends at its first newline, so that it takes no good line with it.
 */
#ifndef CLIENT_COMMON_FORMATS_LINE_PROTOCOL_H
#define CLIENT_COMMON_FORMATS_LINE_PROTOCOL_H

#include <stdbool.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/types.h"
#include "storage/text/encoding.h"

enum {
    LINE_FIELDS_MAX = FIELD_COUNT_MAX,
    LINE_SIZE_MAX = 1024 * 1024, /* Limit for one line, in bytes. */
    /* Instead of a unit of time: s, ms, us or ns, depending on how large the number is. */
    LINE_TIME_GUESSED = 0,
};

struct line_field {
    struct slice name;
    enum field_type type;
    bool is_inferred;  /* Only for devices' values (payload_type.h). The parser does not set it. */
    uint64_t bits;     /* As in block_builder_value(). */
    struct slice text; /* For FIELD_STRING. */
};

/** A parsed line. Slices borrow the text, or `scratch` where escapes were taken out, until the
 * next call on the parser. */
struct line {
    struct slice table;
    uint32_t tag_count;
    struct tag tags[TAG_COUNT_MAX]; /* In the order of the line. */
    uint32_t field_count;
    struct line_field fields[LINE_FIELDS_MAX];
    bool has_time;
    int64_t time_ns;
    struct slice
        head; /* The text of table and tags. Lines with equal heads are of the same series. */
};

/** How far the search for the end of a line has come. */
struct line_search {
    uint32_t at;      /* Bytes from the start of the line; 0: it has not begun. */
    uint32_t strings; /* Those with a newline in them, so far. */
    bool in_fields, in_string;
    bool newline; /* The last string has one. */
};

struct line_parser {
    const char *at, *end; /* The text that is not parsed yet. */
    uint32_t number;      /* Number of the returned line, from 1: that of its first byte. */
    uint32_t
        lines; /* Newlines in all texts so far: the next line_parser_feed() has to be told it. */
    /* The unit of times in the text, in ns: 1, 1000, 1000000, 1000000000, ... */
    int64_t time_unit_ns;
    /* Limit for one line in bytes: LINE_SIZE_MAX, unless the caller sets another. */
    uint32_t size_max;
    enum encoding encoding; /* May be set by the caller, as may `v3` and `extended`. */
    bool v3;
    bool extended;     /* It requires `v3`. */
    const char *plain; /* The text before this is ASCII without NUL, or was checked. */
    /* The caller may set this to the text before the next line's first space, if that has no
     * backslash and equals the head of an earlier good line. It is then not parsed again: the line
     * comes with an empty `table` and without tags, unless it has to be converted. */
    struct slice known;
    struct line_search unfinished; /* Of the line that the last piece ended in. */
    struct bytes converted;        /* Owned: the line as UTF-8, if it was Latin-1. */
    /* Set by the caller after line_parser_feed(): another piece of the text follows. */
    bool more;
    bool skipping; /* The line at `at` was refused as too long, and its rest is skipped. */
    char *scratch; /* Owned. */
    size_t scratch_size, scratch_capacity;
    struct slice
        raw; /* The text of the returned line, without blanks before it and without its newline. */
};

void line_parser_init(struct line_parser *parser, int64_t time_unit_ns);
void line_parser_fini(struct line_parser *parser);
/** Free what the last line has borrowed, so that a parser that waits holds no memory. */
void line_parser_rest(struct line_parser *parser);

/**
 * A new text; line numbers go on from `number` lines before. Borrowed until the next call.
 *
 * A text that comes in pieces, cut anywhere: set `more` after feeding each piece but the last.
 * An unfinished line at the end is then not returned: after ERR_END, [at, end) is what the next
 * text has to start with (at most size_max bytes; empty if the piece ended with a whole line).
 */
void line_parser_feed(struct line_parser *parser, const char *text, size_t size, uint32_t number);

/**
 * The next line that is neither blank nor a comment.
 *
 * Errors  ERR_END; ERR_INVALID: this line is bad (err_detail() says what, with the offending text);
 * call again for the next one. ERR_LIMIT: too many tags or fields, name or line too long.
 * ERR_NO_MEMORY. After all but ERR_END, `number` and `raw` tell which line; *ret_line holds
 * nothing of use after an error.
 */
MUST_CHECK enum err line_parser_next(struct line_parser *parser, struct line *ret_line);

/** Convert the name of a unit ("ns", "n", "us", "u", "ms", "s", "m", "h") to nanoseconds. 0: it is
 * not one. */
int64_t line_time_unit(const char *name, size_t size);

#endif
