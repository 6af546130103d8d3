/*
 * csv_cells.h - splits one CSV record into cells.
 *
 * The syntax is that of RFC 4180, with any separator. Spaces may surround a quoted cell. A quote in
 * a cell that does not begin with one is ordinary text.
 *
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_CSV_CELLS_H
#define CLIENT_CLI_READ_CSV_CELLS_H

#include "client/cli/read/cell.h"
#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

/* Enough for the 65535 fields that a segment can hold, and for tags. Further cells must be
 * empty. */
enum { CSV_CELLS_MAX = 1 << 17 };

struct csv_cells {
    struct bytes buffer; /* Owned: a copy of the record, which the texts point into. */
    uint32_t count;
    uint32_t filled;     /* The number of cells that are not blank. */
    uint32_t capacity;   /* The capacity of both arrays. */
    struct slice *texts; /* Owned. */
    bool *quoted;        /* Owned. */
};

/** Free the memory. The structure is then empty and valid, like a zeroed one. */
void csv_cells_fini(struct csv_cells *cells);

/** Split a record that has no line ending. Errors: ERR_INVALID for a misplaced quote, ERR_LIMIT,
 * ERR_NO_MEMORY. */
MUST_CHECK enum err csv_cells_split(struct csv_cells *cells, struct slice record, char separator);

/** Remove the escapes of formula.h from quoted cells. Returns false if there were none. */
bool csv_cells_unescape(struct csv_cells *cells);

/** Return the text of a cell, trimmed unless it was quoted. A missing cell is empty. */
static inline struct slice csv_cells_at(const struct csv_cells *cells, uint32_t at)
{
    if (at >= cells->count)
        return (struct slice){"", 0};
    return cells->quoted[at] ? cells->texts[at] : cell_trim(cells->texts[at]);
}

#endif
