/*
 * cli_row.h - a row as line protocol, CSV or a line of JSON: what `millrace segment cat` and
 * `millrace export` print, and `millrace import` reads again (intake.h).
 *
 *     lp      cpu,host=a usage=1.5,n=3i 1700000000000000000           what `millrace write` reads
 *     csv     time,host:tag,n:integer,usage:float                     a header when columns change
 *             2023-11-14T22:13:20Z,a,3,1.5
 *     jsonl   {"time":"2023-11-14T22:13:20Z","database":"d","table":"cpu","tags":{"host":"a"},
 *              "fields":{"n":3,"usage":1.5}}                          in one line
 *
 * A name is escaped once for each cli_row_fields(), and tags once for each cli_row_series(). A row
 * then costs only the values that it has.
 *
 * Reading them back gives the same bits. What line protocol cannot express is left out and counted
 * (line_write.h), except for staleness markers, which become comments (dump.h).
 *
 * CSV     RFC 4180. A column's name says whether it is a tag, or which type the field has. If there
 *         is nothing between two commas, the row has no such value. An empty string is "".
 *         Text that a spreadsheet would evaluate is escaped (formula.h).
 * JSON    Floats have a point or an exponent, integers have neither. An unsigned integer is
 *         {"unsigned":7}. A row with text that is not UTF-8 has "encoding":"bytes", and each
 *         character of its strings is one byte. Line protocol and CSV have the bytes as they are.
 * Floats  Infinities are inf and -inf. The usual NaN is nan, any other one is written as its bits,
 *         such as 0x7ff8000000000001. In JSON these are objects: {"float":"inf"}.
 */
#ifndef CLIENT_CLI_OUTPUT_CLI_ROW_H
#define CLIENT_CLI_OUTPUT_CLI_ROW_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "storage/base/bytes.h"
#include "storage/base/key_index.h"
#include "storage/base/types.h"
#include "storage/text/number_text.h"

enum cli_row_format { CLI_ROW_LINE, CLI_ROW_CSV, CLI_ROW_JSONL };

/* How many different tag names one table may have, since each needs a column in CSV. */
enum { CLI_ROW_TAGS_MAX = 1024 };

/* A comment in line protocol, before the first line that is not UTF-8. */
#define CLI_ROW_BYTES "# millrace: encoding bytes\n"

#define CLI_ROW_FORMATS "lp, csv or jsonl"

/** Parse "lp", "csv" or "jsonl". False: `name` is none of them. */
bool cli_row_format(const char *name, enum cli_row_format *ret_format);

struct cli_row_field {
    struct slice name;
    enum field_type type;
};

struct cli_row_cell {
    uint32_t field;    /* Its index among those that cli_row_fields() was given. */
    uint64_t bits;     /* As in block_builder_value(). */
    struct slice text; /* For FIELD_STRING. Borrowed. */
};

struct cli_row_series {
    struct slice database, table;
    const struct tag *tags; /* Sorted by name. */
    size_t tag_count;
};

/* What is known about a field once it has had a value. */
struct cli_row_label {
    struct bytes text; /* Owned. What precedes its values, or for CSV its title. Empty before. */
    uint32_t column;   /* CSV: its index in `titles`. */
};

struct cli_row_printer {
    FILE *out;
    enum cli_row_format format;
    bool tabs;     /* CSV: a tab is the separator. */
    bool verbatim; /* CSV: formulas are not escaped. */
    bool array;    /* JSON: commas part the rows. The brackets are the caller's. */
    bool cleans;   /* For a terminal: control characters are printed as '?'. */
    bool raw;      /* Bytes that are not UTF-8 were printed. */
    const struct cli_row_field *fields; /* Borrowed. The fields of the rows that follow. */
    uint64_t bytes;                     /* Bytes printed so far. */
    /* Rows and values left out, because line protocol cannot express them. */
    uint64_t unsaid_rows, unsaid_values;

    struct cli_row_label *labels; /* Owned. One for each field. */
    uint32_t label_capacity;
    struct bytes head; /* Owned. The series as it is printed; empty if line protocol cannot. */
    bool head_has_formula;
    struct number_text_date date;
    struct bytes line; /* Owned. */

    /* CSV: the columns of the header. Tags are sorted by name, fields are in the order in which
     * they were first seen. */
    struct bytes tags[CLI_ROW_TAGS_MAX]; /* Owned. */
    uint32_t tag_count;
    struct bytes *titles; /* Owned. There are index.used, each NAME:TYPE. */
    uint32_t title_capacity;
    struct key_index index;
    bool headed; /* The header was printed, and still has all columns. */
};

void cli_row_fini(struct cli_row_printer *printer);

/* The next functions return false if there is no memory, or CSV would have too many tags. */

/** For CSV, put a column into the header before the first series. Other columns are added, with a
 * new header, when a row needs them. */
bool cli_row_expect_tag(struct cli_row_printer *printer, struct slice name);
bool cli_row_expect_field(struct cli_row_printer *printer, struct slice name, enum field_type type);

/** Set the fields of the rows that follow. Borrowed until the next call. */
bool cli_row_fields(struct cli_row_printer *printer, const struct cli_row_field *fields,
                    uint32_t count);
/** Set the series of the rows that follow. */
bool cli_row_series(struct cli_row_printer *printer, const struct cli_row_series *series);
/** Print a row, whose cells may be reordered. Write errors show in ferror() of the output. */
bool cli_row_print(struct cli_row_printer *printer, int64_t time_ns, struct cli_row_cell *cells,
                   uint32_t count);

#endif
