/*
 * known.h - what an import has learned about its columns, by table and name.
 *
 * Memory    Up to about 18 MiB. When that is used up, all columns are forgotten, and the site is
 *           queried again.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_KNOWN_H
#define CLIENT_CLI_READ_KNOWN_H

#include "client/cli/read/vote.h"
#include "storage/base/err.h"
#include "storage/base/key_index.h"
#include "storage/base/slice.h"

struct known_column {
    char *key;                /* Owned: the bytes of `table` and `name`, and a prefix. */
    struct slice table, name; /* They stay in place until the column is forgotten. */
    uint32_t next;    /* The column that was looked up after this one, which will likely recur. */
    struct vote vote; /* The values that were seen while it had no type, or was a string. */
    enum { KNOWN_UNSOUGHT, KNOWN_PARTLY, KNOWN_WHOLLY } counted; /* By the survey of all files. */
    uint8_t typed;        /* A bit for each type that a file has stated for one of its values. */
    enum field_type type; /* The type of the table's field, or 0 until the site has been queried. */
    /* The table has a tag of this name. In the entry with an empty name, it means that the table's
     * tags have been fetched. */
    bool is_tag;
    /* What the options say about its name, which is decided once. */
    enum known_role {
        KNOWN_UNDECIDED,
        KNOWN_OPEN,     /* No option has it. The tags of its table have been fetched. */
        KNOWN_UNLISTED, /* It is not the spelling in --tags, and not in --tag. */
        KNOWN_LISTED,   /* --tags spells it so, and --tag does not have it. */
    } role;
    bool is_looked_up; /* The site has been queried for its type, and may have had none. */

    uint64_t piece; /* The last piece of a row that had a value of it (draft.h). */

    /* For the summary. */
    bool was_tag;            /* A row has had a tag of this name. */
    bool had_number;         /* A number has met its string field. */
    enum field_type shown;   /* The type of its last value, or 0 if it has had none. */
    uint64_t values, spills; /* The values that were stored in it, and that did not fit its type. */
};

/** A zeroed struct is empty. */
struct known {
    struct known_column *columns; /* Owned. There are index.used, in the order of first use. */
    uint32_t capacity;
    uint32_t last;      /* The column of the last lookup. */
    uint64_t forgotten; /* The number of columns that were forgotten. */
    uint64_t scope; /* Set by the caller. Equal names of different scopes are different columns. */
    size_t key_bytes;
    struct key_index index;
};

void known_fini(struct known *known);

/** Make sure that the columns of one more row fit. This invalidates earlier pointers to columns. */
MUST_CHECK enum err known_reserve(struct known *known);

/** Find a column, or return NULL. */
struct known_column *known_seek(struct known *known, struct slice table, struct slice name);
/** Find a column, or add a zeroed one. Errors: ERR_LIMIT if a name is too long, ERR_NO_MEMORY. */
MUST_CHECK enum err known_find(struct known *known, struct slice table, struct slice name,
                               struct known_column **ret_column);

/** The column of another `known` that has the same table and name, or NULL. */
const struct known_column *known_find_same(const struct known *other,
                                           const struct known_column *column);

/** A number that no other column of this import has or had. */
static inline uint64_t known_number(const struct known *known, const struct known_column *column)
{
    return known->forgotten + (uint64_t)(column - known->columns);
}

/** The type that the field has, or should get by its values. It is 0 if none has shown one. Among
 * stated types, a float beats an integer, a number a boolean, and any of them a string. */
enum field_type known_type(const struct known_column *column);

#endif
