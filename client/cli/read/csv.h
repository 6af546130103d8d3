/*
 * csv.h - reads the records of a CSV text in sequence: titles, annotations, headers and rows.
 *
 * The header is the record that the layout says (csv_layout.h), or else the first that names a time
 * column (csv_header.h). It also determines the separator: a comma, a semicolon or a tab. Another
 * header may follow an empty line or annotations, or is recognized by the name of the time in the
 * same column. After an invalid header, rows are rejected until the next valid one. The files of
 * data loggers have further lines around their headers (logger.h).
 *
 * Errors    As in draft.h.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_CSV_H
#define CLIENT_CLI_READ_CSV_H

#include "client/cli/read/csv_header.h"
#include "client/cli/read/csv_tags.h"
#include "client/cli/read/csv_width.h"
#include "storage/text/quote.h"

enum csv_state {
    CSV_ABOVE,     /* No header has been seen yet. */
    CSV_ANNOTATED, /* The next record that is not an annotation is a header. */
    CSV_ROWS,
    CSV_LOST,   /* The last header was invalid. */
    CSV_FAILED, /* An error message from InfluxDB follows. */
};

/** What the survey decides for all rows of a text. A zeroed struct has seen none. */
struct csv_findings {
    struct csv_width width;
    struct csv_tags tags;
};

struct csv {
    enum csv_state state;
    char separator;     /* It is 0 until it is known. */
    bool cr_is_text;    /* A carriage return without a line feed does not end a line. */
    bool is_ended;      /* The record has a line ending. */
    bool amid_rows;     /* The previous record was a row. */
    bool has_rows;      /* A row has followed the last header. */
    bool is_joined;     /* The last row had its time in several columns. */
    bool after_units;   /* The previous record was the row of units of a TOA5 file. */
    uint32_t above;     /* The number of records before the first header. */
    uint32_t undivided; /* Those of them that have no separator. */
    uint32_t dated;     /* Those of them that have a time and a number. */
    struct quote first; /* The first of them. */
    struct csv_cells cells;
    struct bytes buffer; /* Owned: the tags of a list without their escapes, or a header. */
    struct csv_header header;
    struct csv_layout layout;     /* Set by the caller. */
    struct csv_findings findings; /* Cleared by the caller. */
};

/** Free all memory, and return to the start of a text, where a zeroed structure is too. The layout
 * and the findings are kept. */
void csv_reset(struct csv *csv);
/** The kind of logger whose file the record belongs to, or begins. */
enum logger_kind csv_logger_of(const struct csv *csv, const struct draft *draft,
                               struct slice record);
/** Read a record, including its line ending. */
MUST_CHECK enum err csv_read(struct csv *csv, struct draft *draft, struct slice record);
/** End the text. Returns ERR_CORRUPT if it had lines, but no header. */
MUST_CHECK enum err csv_end(const struct csv *csv, const struct draft *draft);

#endif
