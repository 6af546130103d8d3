/*
 * segment_cells.h - values of many fields, collected in the order of their rows and then taken
 * field by field.
 *
 * An array for each field would take memory and time for every field of the table. A *cell* is one
 * value with its field and its row, so the cost follows the values.
 *
 *     segment_cells_add() ... --> segment_cells_sort() --> segment_cells_next() ... --> clear
 *
 * Private to storage/segment.
 *
 * Errors   A lack of memory is remembered, and reported by segment_cells_sort().
 * Thread   One at a time.
 */
#ifndef STORAGE_SEGMENT_SEGMENT_CELLS_H
#define STORAGE_SEGMENT_SEGMENT_CELLS_H

#include "storage/base/bytes.h"
#include "storage/segment/segment.h"

/** The values of one field, by ascending row. */
struct segment_cells_column {
    uint32_t field;
    uint32_t count; /* 1 to SEGMENT_SPARSE_VALUES_MAX. */
    uint64_t rows[SEGMENT_SPARSE_VALUES_MAX];
    uint64_t values[SEGMENT_SPARSE_VALUES_MAX]; /* Strings are places in the cells' `text`. */
};

/** A zeroed struct is empty and valid. */
struct segment_cells {
    struct segment_cell *items; /* Owned. */
    uint32_t count, capacity;
    struct bytes text; /* The bytes of all strings. */
    bool failed;       /* A cell did not fit into memory. */
    uint64_t *pairs;   /* Owned: the memory of `sorted`. */
    uint32_t pair_capacity;
    const uint64_t *sorted; /* The field and the number of each cell, by field. */
    uint32_t next;          /* The first of `sorted` that has not been taken. */
};

void segment_cells_fini(struct segment_cells *cells);
/** Remove all cells, and keep the memory. */
void segment_cells_clear(struct segment_cells *cells);

/** Add a number. The rows of a field ascend, and are at most SEGMENT_SPARSE_VALUES_MAX. */
void segment_cells_add(struct segment_cells *cells, uint32_t field, uint32_t row, uint64_t bits);
/** The same for a string, which is copied. */
void segment_cells_add_text(struct segment_cells *cells, uint32_t field, uint32_t row,
                            struct slice text);

/** Prepare for segment_cells_next(). False: there is no memory, or was none for a cell. */
MUST_CHECK bool segment_cells_sort(struct segment_cells *cells);
/** Take the values of the next field that has any. False: there is none. */
bool segment_cells_next(struct segment_cells *cells, struct segment_cells_column *ret_column);

#endif
