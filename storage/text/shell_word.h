/*
 * shell_word.h - quotes text for a command that a user copies into a POSIX shell.
 *
 *     site=ship-7        'a b'        "id = 'x'"        'a $b'\''s'        'a'"$(printf '\033')"'b'
 *
 * The shell passes exactly the text as one argument, and expands nothing in it, even with history
 * expansion on. The result is UTF-8, and its only control character is a newline of the text, so
 * it is safe to print on a terminal.
 *
 * Thread   Any. A failed allocation sets `out->failed`.
 */
#ifndef STORAGE_TEXT_SHELL_WORD_H
#define STORAGE_TEXT_SHELL_WORD_H

#include "storage/base/bytes.h"
#include "storage/base/slice.h"

/** Append a space, and then the text as one word. The text must not contain a NUL. */
void shell_word_put(struct bytes *out, struct slice text);

#endif
