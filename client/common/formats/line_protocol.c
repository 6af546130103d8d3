#include "client/common/formats/line_protocol.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/formats/line_parse.h"
#include "client/common/formats/line_text.h"

enum { PLAIN_AHEAD = 4096 }; /* Bytes after a line that are checked with it. */

/* ---- The ends of lines --------------------------------------------------------------------- */

static const char *newline_or_end(const char *at, const char *end)
{
    const char *newline = memchr(at, '\n', (size_t)(end - at));

    return newline != NULL ? newline : end;
}

/* Whether the string that a quote before `after` seems to close has lost its own, so that this one
 * belongs to a later line. */
static bool lost_its_quote(struct line_search *search, const char *after, const char *end)
{
    return search->newline &&
           (++search->strings > LINE_FIELDS_MAX ||
            (after < end && *after != ',' && *after != ' ' && *after != '\r' && *after != '\n'));
}

/*
 * Search on for the newline that ends the line at parser->at, without parsing it. A string opens
 * after the = of a field. NULL: there is none before `end`. With `more`, a last byte whose meaning
 * depends on the next is left for the next search.
 */
static const char *search_end(const struct line_parser *parser, struct line_search *search,
                              const char *end, bool more)
{
    const char *at = parser->at + search->at;

    for (; at < end; at++) {
        bool last = end - at == 1;

        if (*at == '\n' && !search->in_string)
            return at;
        if (last && more)
            break;
        if (*at == '\\' && !last && at[1] != '\n') {
            at += at[1] != '\\' || search->in_string || parser->v3;
        } else if (search->in_string) {
            search->newline |= *at == '\n';
            search->in_string = *at != '"';
            if (*at == '"' && lost_its_quote(search, at + 1, end))
                return newline_or_end(parser->at, end);
        } else if (*at == ' ') {
            search->in_fields = true;
        } else if (search->in_fields && *at == '=' && !last && at[1] == '"') {
            search->in_string = true;
            search->newline = false;
            at++;
        }
    }
    search->at = (uint32_t)(at - parser->at);
    return NULL;
}

/* Where a line that could not be parsed ends: its \n, or `end`. *ret_open: a string was not closed,
 * and what is returned is the first newline. */
static const char *bad_line_end(const struct line_parser *parser, const char *end, bool *ret_open)
{
    struct line_search search = {0};
    const char *newline = search_end(parser, &search, end, false);

    *ret_open = search.in_string;
    if (newline != NULL)
        return newline;
    return search.in_string ? newline_or_end(parser->at, end) : end;
}

/* Whether the line at parser->at still has no end. Only new bytes are looked at, or a long line in
 * small pieces would take the square of its size. */
static bool stays_unfinished(struct line_parser *parser)
{
    size_t size = (size_t)(parser->end - parser->at);

    if (parser->more && parser->unfinished.at <= size && size <= parser->size_max &&
        search_end(parser, &parser->unfinished, parser->end, true) == NULL)
        return true;
    parser->unfinished = (struct line_search){0};
    return false;
}

/* ---- From line to line --------------------------------------------------------------------- */

/* Skip the rest of an over-long line, blank lines and comments. True: a line begins at
 * parser->at. */
static bool find_line(struct line_parser *parser)
{
    const char *end = parser->end;

    while (parser->at < end) {
        const char *newline;

        if (!parser->skipping) {
            parser->at = line_skip_blanks(parser->at, end);
            if (end - parser->at >= 3 && memcmp(parser->at, "\xef\xbb\xbf", 3) == 0) {
                parser->at += 3; /* Files that were joined have one each. */
                parser->unfinished = (struct line_search){0};
                continue;
            }
            if (!line_ends_at(parser->at, end) && *parser->at != '#')
                return true;
            if (end - parser->at == 1 && *parser->at == '\r' && parser->more)
                return false; /* Whether this is the end of a line depends on the next byte. */
        }
        newline = newline_or_end(parser->at, end);
        parser->skipping = newline == end && parser->at < newline && parser->more;
        parser->lines += newline < end;
        parser->at = newline < end ? newline + 1 : newline;
    }
    return false;
}

/* Move on past the line that ends at `end`, which is its newline or the end of the text. */
static inline void leave_line(struct line_parser *parser, const char *end, bool newlines_inside)
{
    const char *start = parser->at;
    size_t size = (size_t)(end - start);

    parser->number = parser->lines + 1;
    parser->raw = (struct slice){start, size - (size > 0 && end[-1] == '\r')};
    if (newlines_inside) {
        while ((start = memchr(start, '\n', (size_t)(end - start))) != NULL) {
            parser->lines++;
            start++;
        }
    }
    if (end < parser->end) {
        parser->lines++;
        end++;
    }
    parser->at = end;
}

/* Refuse the line at parser->at, since it or one of its strings is too long. */
static enum err refuse_long_line(struct line_parser *parser, const char *seen_to, bool open)
{
    const char *end = newline_or_end(open ? parser->at : seen_to, parser->end);

    parser->skipping = parser->more && end == parser->end;
    leave_line(parser, end, true);
    return err_set(ERR_LIMIT, "the line has over %" PRIu32 " bytes%s", parser->size_max,
                   open ? ", or a string in it has no closing quote" : "");
}

/* Check the bytes of the line that was just left. */
static enum err check_text(struct line_parser *parser, struct line *line)
{
    const char *end =
        parser->end - parser->at > PLAIN_AHEAD ? parser->at + PLAIN_AHEAD : parser->end;

    parser->plain = line_text_plain(parser->raw.data, end);
    return parser->plain >= parser->at ? ERR_OK : line_text_check(parser, line);
}

static enum err parse_next(struct line_parser *parser, struct line *ret_line)
{
    struct line_parse parse;
    /* Parsing stops here: at the end of the text, or of the longest line that is allowed. */
    const char *limit;
    const char *end;
    bool open = false;
    enum err err;

    if (!find_line(parser) || (parser->unfinished.at > 0 && stays_unfinished(parser)))
        return ERR_END;

    limit = (size_t)(parser->end - parser->at) > parser->size_max ? parser->at + parser->size_max
                                                                  : parser->end;
    err = line_parse(parser, parser->at, limit, ret_line, &parse);
    end = parse.end;
    if (err != ERR_OK)
        end = bad_line_end(parser, limit, &open);
    else if (end < limit && *end == '\r')
        end++;

    if (limit < parser->end && (open || (end == limit && *end != '\n')))
        return refuse_long_line(parser, limit, open);
    if ((open || end == parser->end) && parser->more) {
        (void)stays_unfinished(parser);
        return ERR_END;
    }
    /* What is wrong is told of this line alone, not of those that a string of it ran into. */
    if (err == ERR_INVALID && parse.string)
        err = line_parse(parser, parser->at, end, ret_line, &parse) == ERR_NO_MEMORY ? ERR_NO_MEMORY
                                                                                     : err;
    leave_line(parser, end, parse.string || err != ERR_OK);
    return err;
}

enum err line_parser_next(struct line_parser *parser, struct line *ret_line)
{
    enum err err = parse_next(parser, ret_line);

    return err == ERR_OK && parser->at > parser->plain ? check_text(parser, ret_line) : err;
}

/* ---- Life and helpers ---------------------------------------------------------------------- */

void line_parser_init(struct line_parser *parser, int64_t time_unit_ns)
{
    *parser = (struct line_parser){.time_unit_ns = time_unit_ns, .size_max = LINE_SIZE_MAX};
}

void line_parser_rest(struct line_parser *parser)
{
    free(parser->scratch);
    parser->scratch = NULL;
    parser->scratch_capacity = 0;
    bytes_fini(&parser->converted);
}

void line_parser_fini(struct line_parser *parser)
{
    line_parser_rest(parser);
    *parser = (struct line_parser){0};
}

void line_parser_feed(struct line_parser *parser, const char *text, size_t size, uint32_t number)
{
    parser->at = text;
    parser->plain = text;
    parser->known = (struct slice){NULL, 0};
    parser->end = size > 0 ? text + size : text; /* An empty text may be NULL. */
    parser->lines = number;
    parser->more = false;
}

int64_t line_time_unit(const char *name, size_t size)
{
    static const struct {
        const char *name;
        int64_t ns;
    } units[] = {
        {"ns", 1},
        {"n", 1},
        {"us", 1000},
        {"u", 1000},
        {"ms", 1000000},
        {"s", 1000000000},
        {"m", 60 * INT64_C(1000000000)},
        {"h", 3600 * INT64_C(1000000000)},
    };

    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (strlen(units[i].name) == size && memcmp(units[i].name, name, size) == 0)
            return units[i].ns;
    }
    return 0;
}
