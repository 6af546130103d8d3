/*
 * line_parse.h - parses a single line, for line_protocol.c. That file finds where lines begin and
 * end, and where to resume after an invalid one.
 */
#ifndef CLIENT_COMMON_FORMATS_LINE_PARSE_H
#define CLIENT_COMMON_FORMATS_LINE_PARSE_H

#include "client/common/formats/line_protocol.h"

/** What line_parse() found out in addition to the line. */
struct line_parse {
    const char *end; /* After success: the line's newline, or its \r, or the end of the text. */
    bool string;     /* The line has a string, so there may be newlines inside of it. */
};

/**
 * Parse the line that starts at `at`, a byte that is neither blank nor a newline.
 *
 * end     of the text, or as far as a line may reach; the line may end before, at a newline
 * Errors  as line_parser_next(), but for ERR_END
 */
MUST_CHECK enum err line_parse(struct line_parser *parser, const char *at, const char *end,
                               struct line *ret_line, struct line_parse *ret_parse);

/** Whether a line ends at `at`: there is no byte left, or \n, or \r\n. */
static inline bool line_ends_at(const char *at, const char *end)
{
    return at == end || *at == '\n' || (*at == '\r' && (at + 1 == end || at[1] == '\n'));
}

/** Find the first byte from `at` on that is neither a space nor a tab. */
const char *line_skip_blanks(const char *at, const char *end);

/** Parse a number or a boolean that fills `text`, and set the type and the bits of a field. False:
 * a line with this value is invalid, or it is a string or an infinity. */
bool line_parse_value(struct slice text, struct line_field *ret_field);

/* Guess the unit of a time from its size, as InfluxDB 3 does: the unit that puts it into the
 * present decades. */
static inline int64_t line_parse_guess_unit(int64_t time)
{
    if (-5000000000 < time && time < 5000000000)
        return 1000000000;
    if (-5000000000000 < time && time < 5000000000000)
        return 1000000;
    return -5000000000000000 < time && time < 5000000000000000 ? 1000 : 1;
}

/** Convert a timestamp from the unit of a parser to nanoseconds. False: it is out of range. */
static inline bool line_parse_scale_time(int64_t time, int64_t unit_ns, int64_t *ret_time_ns)
{
    int64_t time_ns;

    /* InfluxDB refuses the outermost values too. Here they mean "none" and "no limit". */
    if (__builtin_mul_overflow(
            time, unit_ns == LINE_TIME_GUESSED ? line_parse_guess_unit(time) : unit_ns, &time_ns) ||
        time_ns < INT64_MIN + 2 || time_ns > INT64_MAX - 1)
        return false;
    *ret_time_ns = time_ns;
    return true;
}

#endif
