/*
 * cli_file.h - the format that the name of a file implies, and how output files are written.
 */
#ifndef CLIENT_CLI_OUTPUT_CLI_FILE_H
#define CLIENT_CLI_OUTPUT_CLI_FILE_H

#include <limits.h>
#include <stdio.h>
#include <sys/types.h>

#include "client/cli/output/cli_row.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"

/** Whether the name ends with `end`, ignoring case and a further ".gz". */
bool cli_file_ends(const char *name, const char *end);
/** Derive the format from .lp, .csv, .tsv, .jsonl, .ndjson or .json. Returns false for other
 * names. */
bool cli_file_format(const char *name, enum cli_row_format *ret_format);

/** Open a stream that writes to a duplicate of `fd`, with gzip if the name ends with ".gz". The
 * output is complete once fclose() has returned 0. On failure, returns NULL and sets errno. */
FILE *cli_file_stream(int fd, const char *name);

/* ---- Replacing a file ------------------------------------------------------------------------ */

/*
 * An output file that replaces its predecessor only when it is complete.
 *
 * The data goes to FILE.tmp, which is synced and renamed to FILE. It keeps the permissions of the
 * file that it replaces. A lock on FILE.tmp keeps two commands from writing the same file; one that
 * a killed command left behind is removed. Pipes, devices and standard output are written directly,
 * and never replaced.
 *
 * Errors    ERR_IO, ERR_BUSY, ERR_INVALID. The detail names the file and the cause.
 * Thread    The caller's.
 */

struct cli_output {
    FILE *stream;     /* Owned. It compresses if the name ends with ".gz". */
    const char *path; /* Borrowed until the output is committed or aborted. */
    int fd;
    char tmp[PATH_MAX]; /* It is empty if `path` is written directly. */
};

/** Open the output. After success, call exactly one of the two functions below. */
MUST_CHECK enum err cli_output_open(const char *path, struct cli_output *output);
/** Close it and make it durable under its name. If writing has failed, the old file is kept. */
MUST_CHECK enum err cli_output_commit(struct cli_output *output);
/** Close and discard it. The old file is kept. */
void cli_output_abort(struct cli_output *output);

struct cli_file_access {
    mode_t mode;
    gid_t group; /* (gid_t)-1: that of any new file. */
};

/** Replace any file by a text in the same way, but wait up to ten seconds for another writer. The
 * file never has more permissions than `access`, or than its predecessor if that is NULL. */
MUST_CHECK enum err cli_file_replace(const char *path, struct slice text,
                                     const struct cli_file_access *access);
/** Whether a regular file has exactly this text and these permissions. */
bool cli_file_has(const char *path, struct slice text, const struct cli_file_access *access);

#endif
