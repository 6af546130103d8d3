/*
 * known.h - what an import has found out about columns, by table and name.
 *
 * Memory    Up to 16 MiB. When that is full, all is forgotten and asked again.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_KNOWN_H
#define CLIENT_CLI_READ_KNOWN_H

#include "storage/base/bytes.h"
#include "storage/base/key_index.h"

struct known_column {
    uint32_t key_at, key_size;
    /* How many values of each kind were seen while it had no type. `quoted`: numbers in quotes. */
    uint32_t integers, floats, booleans, texts, quoted;
    enum field_type type; /* That of the table's field; 0: the site was not asked yet. */
    bool is_tag;          /* The table has such a tag. Without a name: its tags were asked for. */
    bool noted;           /* The user was told how its text is stored. */
};

/** A zeroed struct is empty. */
struct known {
    struct known_column *columns; /* Owned. */
    uint32_t capacity;
    struct bytes keys; /* Owned. */
    struct key_index index;
};

void known_fini(struct known *known);
/** Make sure that the columns of one more row fit. Ends the life of earlier results. */
MUST_CHECK enum err known_make_room(struct known *known);
/** Find a column, or add a zeroed one. ERR_LIMIT: a name is too long; ERR_NO_MEMORY. */
MUST_CHECK enum err known_find(struct known *known, struct slice table, struct slice name,
                               struct known_column **ret_column);

#endif
