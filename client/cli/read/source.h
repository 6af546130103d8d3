/*
 * source.h - the text of a file or a pipe: unpacked if it is gzip, and without its byte order mark.
 *
 * What it is, the first bytes say, never the name. UTF-16 becomes UTF-8 (encoding.h). Archives and
 * workbooks are named. Text is handed on as it arrives, since a pipe may stay open for days.
 *
 * Memory    Under 1 MiB, however well the file is packed.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_SOURCE_H
#define CLIENT_CLI_READ_SOURCE_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"

struct source;

/** `fd` is borrowed until source_free(). NULL: there is no memory. */
struct source *source_new(int fd);
void source_free(struct source *source); /* NULL is allowed. */

/**
 * Wait for the next piece and append it; it may be empty.
 *
 * Errors  ERR_END: that was the last. ERR_CORRUPT: it is no text, or damaged, or cut off, so its
 *         last line is not to be trusted. ERR_IO, ERR_NO_MEMORY.
 */
MUST_CHECK enum err source_read(struct source *source, struct bytes *text);
/** Whether something comes, or the end, within so long. */
bool source_is_ready(const struct source *source, int wait_ms);
/** Bytes that were read from `fd`. */
uint64_t source_bytes(const struct source *source);

#endif
