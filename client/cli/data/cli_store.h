/*
 * cli_store.h - what `millrace write` and `millrace import` share: they store the rows of files.
 *
 * Rows are sent while the rest is being read. So memory is limited by the longest record, the rows
 * under way (bytes_max) and a name for each series. If a batch gets no answer, the library sends it
 * again, and it is stored once. Bad records are reported with file and line, and skipped. Rows that
 * the site refuses are counted by reason. Reading ends when the site cannot be reached for as long
 * as the timeout.
 */
#ifndef CLIENT_CLI_DATA_CLI_STORE_H
#define CLIENT_CLI_DATA_CLI_STORE_H

#include "client/cli/common/cli_option.h"
#include "client/cli/output/cli_row.h"
#include "client/cli/read/intake.h"
#include "client/millrace.h"

struct cli_store_options {
    const char *command; /* Name of the command, for messages. */
    struct millrace_options connect;
    enum cli_row_format format;
    bool by_name;      /* `format` is only for files whose names say none. */
    bool is_import;    /* Rows pass intake.h and cli_guard.h, and go where dump.h says. */
    bool is_promtool;  /* The lines are the samples of promtool.h. */
    bool has_encoding; /* Else it is that of the library. */
    bool dry_run;      /* Read the input, but change nothing in the site. */
    bool json;         /* Print the summary as JSON, to standard output. */
    struct intake_options
        read; /* Line protocol uses the encoding, and the unit: without one, ns. */
};

/* The shared options, as rows of a command's table (cli_option.h). */
/* clang-format off */
#define CLI_STORE_OPTIONS(store)                                 \
    CLI_CONNECT_OPTIONS(&(store)->connect),                      \
    {"precision", .parse = cli_store_precision, .ctx = (store)}, \
    {"encoding", .parse = cli_store_encoding, .ctx = (store)},   \
    {"timeout", .seconds_ms = &(store)->connect.timeout_ms},     \
    {"json", .flag = &(store)->json}
/* clang-format on */
#define CLI_STORE_ENCODING_HELP                                                                \
    "  --encoding NAME         for lines that are not UTF-8: utf-8 rejects, latin1 converts\n" \
    "                          and bytes keeps them (default: $MILLRACE_ENCODING, utf-8)\n"

int cli_store_precision(const struct cli_option *option, char *value);
int cli_store_encoding(const struct cli_option *option, char *value);

/** Store the files. "-" is standard input, and so is an empty list. Returns an exit code. */
int cli_store(const struct cli_store_options *options, char **names, int count);

#endif
