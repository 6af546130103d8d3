/*
 * token_list.h - a token for each device, from a CSV file.
 *
 *     name,token
 *     meter-1,mrt_...
 *
 * Lines end with LF or CRLF, and empty ones are skipped. The names are not used.
 *
 * Thread   Any, once it has been read.
 */
#ifndef LOADGEN_TOKEN_LIST_H
#define LOADGEN_TOKEN_LIST_H

#include <stdint.h>
#include <stdio.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"

enum { TOKEN_LIST_TOKEN_MAX = 127, TOKEN_LIST_LINE_MAX = 1024 };

/** A zeroed list is empty. */
struct token_list {
    char (*tokens)[TOKEN_LIST_TOKEN_MAX + 1]; /* Owned. */
};

/** Read the first `count` tokens, at least one. Errors: ERR_INVALID, also if there are fewer,
 * ERR_IO and ERR_NO_MEMORY. Their texts never quote the file. */
MUST_CHECK enum err token_list_read(FILE *file, uint32_t count, struct token_list *ret_list);
void token_list_fini(struct token_list *list);

#endif
