/*
 * secret_text.h - the one reader of passwords and tokens, for all programs.
 *
 * Editors and shells add to a file what its owner does not see. So a byte order mark is removed,
 * UTF-16 is converted (encoding.h), and empty lines around the secret are ignored. The secret is
 * the one line that remains, including its spaces, unless a flag says otherwise.
 *
 * Errors   They name the file, and never quote its content.
 * Memory   All copies but the result are wiped. A file has at most SECRET_TEXT_FILE_MAX bytes.
 * Thread   Any.
 */
#ifndef STORAGE_TEXT_SECRET_TEXT_H
#define STORAGE_TEXT_SECRET_TEXT_H

#include "storage/base/err.h"
#include "storage/base/slice.h"

enum { SECRET_TEXT_FILE_MAX = 64 * 1024 };

enum secret_text_flag {
    SECRET_TEXT_TRIMMED = 1,    /* Without the blanks around it, and without control characters. */
    SECRET_TEXT_FIRST_WORD = 2, /* Only the first word counts, so a comment may follow. */
    SECRET_TEXT_MAY_BE_EMPTY = 4,
    SECRET_TEXT_MAY_WAIT = 8, /* For the writer of a pipe. Otherwise reading never blocks. */
};

/** Take the secret from the `content` of the file `name`, as a string of up to `size_max` bytes.
 * `ret_text` holds one byte more. ERR_INVALID, ERR_NO_MEMORY. */
MUST_CHECK enum err secret_text_parse(const char *name, struct slice content, unsigned flags,
                                      size_t size_max, char *ret_text);

/** Read a file, and parse it. ERR_IO, after which errno has the cause, and the errors above. */
MUST_CHECK enum err secret_text_read(const char *path, unsigned flags, size_t size_max,
                                     char *ret_text);

#endif
