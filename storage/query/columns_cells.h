/*
 * columns_cells.h - lists, row by row, the columns that have a value.
 *
 * A row of a sparse table has a few values among thousands of columns. Whoever visits rows through
 * this list pays for those values, and memchr() skips the empty cells.
 *
 * Thread   One at a time.
 */
#ifndef STORAGE_QUERY_COLUMNS_CELLS_H
#define STORAGE_QUERY_COLUMNS_CELLS_H

#include "storage/query/columns.h"

/** A zeroed struct is empty. Row `first + i` has values in the columns whose indexes are
 * places[starts[i]] up to, but not including, places[starts[i + 1]], in ascending order. */
struct columns_cells {
    uint32_t *starts; /* Owned. */
    uint16_t *places; /* Owned. */
    uint32_t start_capacity, place_capacity;
};

/** List `rows` rows from `first` on, of up to COLUMNS_MAX columns. Returns false if there is no
 * memory. */
MUST_CHECK bool columns_cells_list(struct columns_cells *cells, const struct column *const *columns,
                                   uint32_t count, uint32_t first, uint32_t rows);
void columns_cells_fini(struct columns_cells *cells);

#endif
