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

enum { CLI_PRINT_CELL_MAX = 40 };

/** Format a number as the shortest text that reads back as the same float. Not for strings. */
void cli_print_number(const struct millrace_value *value, char out[CLI_PRINT_CELL_MAX]);

/** Format a time as RFC 3339, by the clock of --zone. */
void cli_print_time(int64_t time_ns, char out[CLI_PRINT_CELL_MAX]);
/** The same for a clock that is `offset_ns` ahead of UTC. */
void cli_print_time_ahead(int64_t time_ns, int64_t offset_ns, char out[CLI_PRINT_CELL_MAX]);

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
/** Print aligned columns under a header, then the number of rows. */
void cli_print_table(FILE *out, const struct millrace_result *result, bool colours);
/** Print an array of objects, one row a line. Absent values are left out. NaN and infinities become
 * null. */
void cli_print_json(FILE *out, const struct millrace_result *result);

/** The state for printing several results with the same columns as one. Zero it before the
 * first. */
struct cli_print_run {
    bool more;     /* Set by the caller: another part follows this one. */
    bool verbatim; /* Set by the caller: CSV does not escape formulas. */
    bool begun;    /* The header has been printed. */
    uint64_t rows;
    /* The widths of a table's columns, in characters. They only grow. */
    uint8_t widths[COLUMNS_MAX];
};

void cli_print_table_part(FILE *out, const struct millrace_result *result, bool colours,
                          struct cli_print_run *run);
/** Print CSV (RFC 4180) with a header line: time, tags, fields. Absent values are empty.
 * Formulas are escaped (formula.h). */
void cli_print_csv_part(FILE *out, const struct millrace_result *result, struct cli_print_run *run);
void cli_print_json_part(FILE *out, const struct millrace_result *result,
                         struct cli_print_run *run);

#endif
