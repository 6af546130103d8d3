/*
 * cli_print.h - prints a result as a table, CSV or JSON.
 *
 * TEXT    All output is UTF-8. Invalid bytes in stored text are shown as Latin-1.
 * NAMES   Column names are made unique. The time has the first claim on its name, then fields, then
 *         tags. A column whose name is taken gets "::field" or "::tag" appended until it is unique.
 */
#ifndef CLIENT_CLI_OUTPUT_CLI_PRINT_H
#define CLIENT_CLI_OUTPUT_CLI_PRINT_H

#include <stdbool.h>
#include <stdio.h>

#include "client/millrace.h"
#include "storage/query/columns.h"
#include "storage/text/number_text.h"

enum { CLI_PRINT_CELL_MAX = NUMBER_TEXT_VALUE_SIZE };

/** Format a time as RFC 3339, by the clock of --zone. */
void cli_print_time(int64_t time_ns, char out[CLI_PRINT_CELL_MAX]);
/** The same for a clock that is `offset_s` ahead of UTC, unless that is 0. Returns the text. */
struct slice cli_print_time_ahead(int64_t time_ns, int32_t offset_s, char out[CLI_PRINT_CELL_MAX]);

/** Print text for a screen: '?' for control characters, which a terminal would act on. */
void cli_print_clean(FILE *out, const char *text, size_t size);
/** The same, except that newlines stay. */
void cli_print_clean_lines(FILE *out, const char *text, size_t size);
/** How many characters cli_print_clean() prints. */
size_t cli_print_width(const char *text, size_t size);

struct json_t;
/** Convert any bytes to a new Jansson string. Returns NULL if memory is short. */
struct json_t *cli_print_json_text(const char *text, size_t size);
/** Print a JSON string, with quotes and escapes. */
void cli_print_json_string(FILE *out, const char *text, size_t size);

/** Rename columns as NAMES says, before the result is printed. Returns false if memory is short. */
bool cli_print_name_columns(struct millrace_result *result);

/** The state for printing several results with the same columns as one. Zero it before the
 * first. */
struct cli_print_run {
    bool more;     /* Set by the caller: another part follows this one. */
    bool verbatim; /* Set by the caller: CSV does not escape formulas. */
    bool colours;  /* Set by the caller: the header of a table is bold. */
    bool begun;    /* The header has been printed. */
    uint64_t rows;
    /* The widths of a table's columns, in characters. They only grow. */
    uint8_t widths[COLUMNS_MAX];
};

/**
 * Print a result in one of these formats. Returns false if memory is short.
 *
 *     table   Aligned columns under a header, then the number of rows.
 *     csv     RFC 4180 with a header. Absent values are empty. Formulas are escaped (formula.h).
 *     json    An array of objects, one row a line. Absent values are left out. NaN and infinities
 *             become null.
 */
bool cli_print_result(FILE *out, const char *format, const struct millrace_result *result,
                      struct cli_print_run *run);

#endif
