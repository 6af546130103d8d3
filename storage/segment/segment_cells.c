#include "storage/segment/segment_cells.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/block/radix.h"
#include "storage/codec/column_string.h"

enum { CELLS_FIRST = 256 };

struct segment_cell {
    uint64_t bits;
    uint32_t field, row;
};

void segment_cells_fini(struct segment_cells *cells)
{
    free(cells->items);
    free(cells->pairs);
    bytes_fini(&cells->text);
    *cells = (struct segment_cells){0};
}

void segment_cells_clear(struct segment_cells *cells)
{
    cells->count = cells->next = 0;
    cells->failed = false;
    bytes_clear(&cells->text);
}

void segment_cells_add(struct segment_cells *cells, uint32_t field, uint32_t row, uint64_t bits)
{
    if (ARRAY_GROW(cells->items, cells->capacity, cells->count, CELLS_FIRST))
        cells->items[cells->count++] = (struct segment_cell){bits, field, row};
    else
        cells->failed = true;
}

void segment_cells_add_text(struct segment_cells *cells, uint32_t field, uint32_t row,
                            struct slice text)
{
    /* A place has 32 bits. Only a single row can have that much text. */
    cells->failed |= text.size > UINT32_MAX - cells->text.size;
    if (cells->failed)
        return;
    segment_cells_add(cells, field, row,
                      column_string_make((uint32_t)cells->text.size, (uint32_t)text.size));
    if (text.size > 0)
        bytes_put(&cells->text, text.data, text.size);
}

bool segment_cells_sort(struct segment_cells *cells)
{
    uint32_t count = cells->count;

    if (cells->failed || cells->text.failed)
        return false;
    cells->next = 0;
    if (count == 0)
        return true;
    if (!ARRAY_RESERVE(cells->pairs, cells->pair_capacity, 2 * count))
        return false;
    for (uint32_t at = 0; at < count; at++)
        cells->pairs[at] = radix_pair(cells->items[at].field, at);
    cells->sorted = radix_sort_pairs(cells->pairs, count, cells->pairs + count);
    return true;
}

bool segment_cells_next(struct segment_cells *cells, struct segment_cells_column *ret_column)
{
    uint32_t count = 0, at = cells->next;

    if (at == cells->count)
        return false;
    ret_column->field = (uint32_t)(cells->sorted[at] >> 32);
    for (; at < cells->count && cells->sorted[at] >> 32 == ret_column->field; at++, count++) {
        const struct segment_cell *cell = &cells->items[(uint32_t)cells->sorted[at]];

        CHECK(count < SEGMENT_SPARSE_VALUES_MAX);
        DCHECK(count == 0 || ret_column->rows[count - 1] < cell->row);
        ret_column->rows[count] = cell->row;
        ret_column->values[count] = cell->bits;
    }
    ret_column->count = count;
    cells->next = at;
    return true;
}
