/*
 * lines.h - writes the rows of a text of line protocol, which may come in pieces.
 *
 *     while there is text: lines_write(&lines, m, text, size, more, &used)   then keep the rest
 *
 * Thread   The caller's.
 */
#ifndef CLIENT_LIB_LINES_H
#define CLIENT_LIB_LINES_H

#include "client/common/formats/line_protocol.h"
#include "client/common/formats/stamps.h"
#include "client/lib/client.h"

struct lines {
    struct line_parser parser;
    /* Owned. It takes over 50 KB, too much for the stack of an unknown program. */
    struct line *line;
    /* How the user names a unit, as for epoch_check_bare(); NULL: one was named. */
    const char *unit_option;
    /* For lines without a timestamp. Each piece of the text is a batch. */
    struct stamps stamps;
    const struct names *names; /* Only its address is used: it has numbered the batch's series. */
    struct stamps_fields *fields; /* Owned. NULL until a line lacks a timestamp. */
    uint64_t rows, bad;
    /* Called for each bad line, with its number. err_detail() says what is wrong. */
    void (*on_bad)(void *ctx, uint32_t number);
    void (*on_row)(void *ctx, uint32_t number); /* Likewise for each good one; may be NULL. */
    void *ctx;
};

/** Set up. If `unit_ns` is 0, timestamps are nanoseconds, and one that plainly has another unit is
 * refused with a hint at `unit_option`. After ERR_NO_MEMORY lines_fini() is not needed. */
MUST_CHECK enum err lines_init(struct lines *lines, int64_t unit_ns, const char *unit_option);
void lines_fini(struct lines *lines);

/**
 * Write the lines of `text`. `more`: it goes on, and an unfinished line at its end is left alone;
 * *ret_used tells where the next text has to start.
 *
 * Errors  those of client_write_row() that are not a line's own fault; the lines before were taken
 */
MUST_CHECK enum err lines_write(struct lines *lines, struct millrace *m, const char *text,
                                size_t size, bool more, size_t *ret_used);

/** Whether the error is the fault of one line alone, so that the next one may be valid. */
bool lines_is_bad(enum err err);

/** For a caller that parses lines itself: check the unit of a line's timestamp, or set `time_ns`.
 * Call stamps_fini() before each piece of the text. ERR_INVALID, ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err lines_date(struct lines *lines, struct millrace *m, struct line *line);

#endif
