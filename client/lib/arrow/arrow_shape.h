/*
 * arrow_shape.h - the columns of one result, and which of them each item of a series belongs to.
 *
 * An Arrow stream has one schema, which is fixed before its first batch. It follows from a survey
 * of the first items of the result:
 *
 *     arrow_shape_survey() for each item --> arrow_shape_settle() --> arrow_shape_take() for each
 *
 * Announced types (statement.h) make that schema independent of the rows, except that a column of
 * numbers becomes as wide as its surveyed values need. Without an announcement, as from SHOW, the
 * series and cells of the survey decide.
 *
 * Thread   One at a time.
 */
#ifndef CLIENT_LIB_ARROW_ARROW_SHAPE_H
#define CLIENT_LIB_ARROW_ARROW_SHAPE_H

#include "client/common/protocol/statement_block.h"
#include "client/lib/arrow/arrow_column.h"

enum { ARROW_SHAPE_COLUMNS_MAX = 8192 };

struct arrow_shape_column {
    struct arrow_column data;
    char *name, *title; /* Owned: the name on the wire, and the unique name in the schema. */
    uint32_t source;    /* STATEMENT_SERIES (the table), STATEMENT_TAG or STATEMENT_COLUMN. */
    bool is_tag;        /* An empty string is null. */
    uint64_t announced; /* As in STATEMENT_TYPE. */
    uint32_t kinds;     /* A bit for each kind of cell in the survey. */
    bool has_negative, has_huge; /* Values that an unsigned or a signed integer cannot hold. */
    uint64_t series;             /* The number of the most recent series that has this column. */
};

/** A zeroed shape is ready for the survey. */
struct arrow_shape {
    struct arrow_shape_column *columns; /* Owned. In the order of the schema once settled. */
    uint32_t count, capacity;
    bool is_announced, hides_table, is_settled;
    /* Set by the caller: a column with strings beside numbers gets one of their kinds, instead of
     * causing ERR_TYPE_CONFLICT. */
    bool allows_mixed;

    /* The following members describe the current series. */
    uint64_t series;
    uint32_t *cells; /* Owned: the column of each cell of a row. */
    uint32_t cell_count, cell_capacity;
    uint32_t cell; /* The next cell of the current row. */
    uint32_t hint; /* The column to try first. */

    /* The following members describe the survey. */
    uint64_t rows;
    size_t decoded_bytes;         /* The size of its encoded blocks, once they are decoded. */
    bool is_whole;                /* Set by the caller: it has reached the end of the result. */
    struct statement_block block; /* Scratch space. */
};

void arrow_shape_fini(struct arrow_shape *shape);

/** Add an item other than a warning or a result to the survey. Errors: ERR_INVALID, ERR_LIMIT,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err arrow_shape_survey(struct arrow_shape *shape,
                                       const struct statement_item *item);

/** Fix the order, titles and kinds of the columns. ERR_TYPE_CONFLICT, ERR_NO_MEMORY. */
MUST_CHECK enum err arrow_shape_settle(struct arrow_shape *shape, bool plain_tags);

/** Find the column of an item, or NULL if it has none. Returns ERR_INVALID if the item is out of
 * place or its column is not in the schema, or ERR_NO_MEMORY. */
MUST_CHECK enum err arrow_shape_take(struct arrow_shape *shape, const struct statement_item *item,
                                     struct arrow_shape_column **ret_column);

#endif
