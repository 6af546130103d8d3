/*
 * cli_understood.h - shows how an import has read its CSV and JSON.
 *
 *     time     column "Time": zone Europe/Berlin, day first
 *     range    2026-01-31T12:00:00Z to 2026-01-31T12:05:00Z
 *     table    climate
 *       hall   tag
 *       temp   float, 2 values
 *     rows     2 read, 0 replaced, 0 duplicates
 *
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_DATA_CLI_UNDERSTOOD_H
#define CLIENT_CLI_DATA_CLI_UNDERSTOOD_H

#include <stdio.h>

#include "client/cli/read/intake.h"

/** Print up to `columns_max` columns, and the rest of the summary. Without a column, nothing is
 * printed. */
void cli_understood_print(FILE *out, const struct intake_summary *summary, uint32_t columns_max);

/** Print all of it as a JSON object, without the counts of rows. */
void cli_understood_print_json(FILE *out, const struct intake_summary *summary);

#endif
