/*
 * cli_csv.h - writes a line of CSV, for every command that prints one.
 *
 * Cells are added by their column, in ascending order, and the columns between them stay empty.
 * Quoting follows RFC 4180. Text that a spreadsheet would evaluate is escaped as formula.h
 * describes. A failed allocation sets `out->failed`.
 *
 * Thread    Any.
 */
#ifndef CLIENT_CLI_OUTPUT_CLI_CSV_H
#define CLIENT_CLI_OUTPUT_CLI_CSV_H

#include "storage/base/bytes.h"
#include "storage/base/types.h"

/** To begin a line, zero this and set its first three members. */
struct cli_csv {
    struct bytes *out;
    char separator;
    bool verbatim;    /* --raw: formulas are not escaped. */
    bool has_formula; /* A cell has been escaped. */
    uint32_t column;  /* That of the last cell. */
    size_t time_at, time_size;
};

/** Add the timestamp, as column 0. */
void cli_csv_time(struct cli_csv *line, struct slice text);
/** Add a text, in quotes if it needs them or `quote` is set. An empty text is "". */
void cli_csv_text(struct cli_csv *line, uint32_t column, struct slice text, bool quote);
/** Add a number or a boolean. */
void cli_csv_number(struct cli_csv *line, uint32_t column, enum field_type type, uint64_t bits);
/** Begin a cell whose text the caller appends. */
void cli_csv_begin_cell(struct cli_csv *line, uint32_t column);
/** End a line of `columns` cells. */
void cli_csv_end(struct cli_csv *line, uint32_t columns);

#endif
