/*
 * name_list.h - reads the names of clients from a text file, or from one column of a CSV file.
 *
 * A file has either one name on each line, or a header with a column "name" among its first
 * NAME_LIST_HEADER_ROWS rows. Rows above the header are a title. Cells may be separated by commas,
 * semicolons, tabs or bars. Blank rows, comments (#) and repeats of the header are skipped, and
 * any line ending is accepted. Everything else must be a valid name that occurs once.
 *
 * The header may also have a column "token". Each of its cells is empty, or has a token that passes
 * token_check() and is unlike the others. A token in any other column is an error, because its
 * device would silently get another one. No error quotes a token.
 *
 * Thread   The caller's.
 */
#ifndef CLIENT_CLI_READ_NAME_LIST_H
#define CLIENT_CLI_READ_NAME_LIST_H

#include "client/common/protocol/access.h"
#include "storage/base/key_index.h"

enum { NAME_LIST_HEADER_ROWS = 10, NAME_LIST_BYTES_MAX = 512 << 20 };

struct name_list_entry {
    char name[ACCESS_NAME_MAX + 1];
    uint32_t line;                 /* The line of the file, counted from 1. */
    uint32_t token_at, token_size; /* Its place in `tokens`. */
};

/** A zeroed struct is empty and valid. */
struct name_list {
    struct name_list_entry *entries; /* Owned. In the order of the file. */
    uint32_t count, capacity;
    uint32_t header_line; /* 0: the file has no header. */
    bool reads_tokens;    /* The caller sets it. Otherwise, tokens are ignored. */
    struct bytes tokens;  /* Owned. */
    struct key_index index, by_token;
};

void name_list_fini(struct name_list *list);

/** Fill an empty list with 1 to ACCESS_CLIENTS_MAX names from UTF-8 text. The list needs
 * name_list_fini() in any case. ERR_INVALID and ERR_LIMIT name the line; ERR_NO_MEMORY. */
MUST_CHECK enum err name_list_parse(struct name_list *list, struct slice text);
/** The same for a file or a pipe, with the encodings and errors of source.h. */
MUST_CHECK enum err name_list_read(struct name_list *list, int fd);

/** The index of a name in `entries`, or KEY_INDEX_NONE. */
uint32_t name_list_find(const struct name_list *list, struct slice name);
/** The token of an entry, borrowed from the list. It is empty if there is none. */
struct slice name_list_token(const struct name_list *list, uint32_t at);

#endif
