/*
 * cutter.h - where the next record of a CSV or JSON text ends.
 *
 * CSV    A record ends with its line, unless that ends inside of a cell in quotes.
 * JSON   A record is an object, on one line or several. Blanks, commas and the brackets of arrays
 *        between objects are records of one byte. Anything else lasts to the end of its line.
 *
 * A damaged record takes no good line with it. One with a quote that is not closed ends with its
 * first line. An object that is not closed ends before the next line that begins with a brace.
 * The work is linear in the size of the text, however that is cut into pieces.
 *
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_CUTTER_H
#define CLIENT_CLI_READ_CUTTER_H

#include "storage/base/slice.h"

/** A zeroed struct is at the start of a text. */
struct cutter {
    size_t seen;       /* Bytes of the unfinished record that were looked at. */
    size_t first_line; /* CSV: the size of its first line, if that ended inside of quotes. */
    size_t doubted;    /* CSV: bytes ahead that an open quote had covered; each line is a record. */
    size_t depth;      /* JSON: braces that are open. */
    int state;
};

/**
 * The size of the first record of `text`, which is not empty. 0: it needs more text, so call again
 * with the same start. Never 0 without `more`.
 *
 * separator  0: it is not known yet.
 * lone_cr    A carriage return ends a line, even without a line feed.
 */
size_t cutter_csv(struct cutter *cutter, struct slice text, bool more, char separator,
                  bool lone_cr);
size_t cutter_json(struct cutter *cutter, struct slice text, bool more);

#endif
