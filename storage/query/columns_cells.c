#include "storage/query/columns_cells.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/check.h"

/* Advance *row to the next one that has a value. Returns false if there is none. */
static inline bool find_present(const uint8_t *present, uint32_t rows, uint32_t *row)
{
    const uint8_t *found;

    if (*row == rows || present[*row] != 0)
        return *row < rows;
    found = memchr(present + *row, 1, rows - *row);
    *row = found != NULL ? (uint32_t)(found - present) : rows;
    return found != NULL;
}

/* This is a counting sort. While it fills a row, the start of the next row is its cursor. */
bool columns_cells_list(struct columns_cells *cells, const struct column *const *columns,
                        uint32_t count, uint32_t first, uint32_t rows)
{
    uint32_t *starts;

    CHECK(count <= COLUMNS_MAX);
    if (!ARRAY_RESERVE(cells->starts, cells->start_capacity, rows + 2))
        return false;
    starts = memset(cells->starts, 0, (rows + 2) * sizeof *starts);
    for (uint32_t i = 0; i < count && rows > 0; i++)
        for (uint32_t row = 0; find_present(columns[i]->present + first, rows, &row); row++)
            starts[row + 2]++;
    for (uint32_t row = 0; row < rows; row++)
        starts[row + 2] += starts[row + 1];
    if (!ARRAY_RESERVE(cells->places, cells->place_capacity, starts[rows + 1]))
        return false;
    for (uint32_t i = 0; i < count && rows > 0; i++)
        for (uint32_t row = 0; find_present(columns[i]->present + first, rows, &row); row++)
            cells->places[starts[row + 1]++] = (uint16_t)i;
    return true;
}

void columns_cells_fini(struct columns_cells *cells)
{
    free(cells->starts);
    free(cells->places);
}
