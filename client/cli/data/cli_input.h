/*
 * cli_input.h - the files that `millrace write` and `millrace import` are given by name.
 *
 * "-" is standard input. If that is redirected from a file, it can be read again like any other.
 *
 * Thread    The main thread.
 */
#ifndef CLIENT_CLI_DATA_CLI_INPUT_H
#define CLIENT_CLI_DATA_CLI_INPUT_H

#include <stdint.h>

#include "storage/base/err.h"
#include "storage/base/slice.h"

/** The total size of the files, or 0 if it is unknown. */
uint64_t cli_input_size(char **names, int count);

/** Whether the input can be read several times, and is not empty. */
bool cli_input_is_file(char *name);

/** Open the input at its start. The caller closes the descriptor. Errors: ERR_IO, which names the
 * way to read a directory. */
MUST_CHECK enum err cli_input_open(const char *name, int *ret_fd);

/** Returns ERR_CORRUPT, and names the way that works, if a text begins like the response to a
 * query. */
MUST_CHECK enum err cli_input_check_start(struct slice text);

#endif
