/*
 * aggregate_table.h - the groups, rows, fields and cells of a struct aggregate, found by hash and
 * limited in bytes. Private to this folder.
 *
 *     groups: tag values       rows: (window, group)       fields: cells, one a row
 */
#ifndef STORAGE_AGGREGATE_AGGREGATE_TABLE_H
#define STORAGE_AGGREGATE_AGGREGATE_TABLE_H

#include "storage/aggregate/aggregate.h"
#include "storage/aggregate/aggregate_cell.h"
#include "storage/block/block_arena.h"
#include "storage/block/key_map.h"

enum {
    AGGREGATE_TABLE_MAX = 1 << 30
}; /* Rows or groups, so that slots can be counted in 32 bits. */

struct aggregate_field {
    char *name; /* Owned. */
    size_t name_size;
    uint32_t name_hash; /* Saves comparing the names, which are often alike in a wide table. */
    enum field_type type;
    struct aggregate_cell *cells; /* Owned: one for each row. */
    uint32_t count;               /* How many `cells` are set. Later rows have empty cells. */
    uint32_t capacity;
};

struct aggregate_row {
    int64_t window; /* Start of the window; 0 if there is only one. */
    uint32_t group;
};

/* The latest window of a group. Rows mostly come in order of time, and then need no hash. */
struct aggregate_latest {
    int64_t window;
    uint32_t row; /* 1 + its number; 0: the group has none. */
};

struct aggregate {
    const struct query *query; /* Borrowed. */
    enum query_agg agg;
    int64_t shift_ns;   /* The query's origin, from 0 to every_ns - 1. */
    int64_t horizon_ns; /* Of aggregate_set_horizon(). */
    uint64_t memory_max;
    uint64_t memory;  /* Bytes that all members below take. */
    uint64_t charged; /* Those of them that no cell owns. */

    struct block_arena arena; /* The memory of `groups`. */
    /* A key has a string (bytes.h) for each group_by tag. With `but` it has the name and the value
     * of each tag, then an empty name. */
    struct key_map groups;
    struct aggregate_latest *latest; /* Owned: by group. */
    uint32_t latest_capacity;
    struct bytes key; /* The key that aggregate_table_group() looks for. */

    struct aggregate_row *rows; /* Owned. */
    uint32_t row_count, row_capacity;
    uint32_t *row_slots; /* Owned: a hash table of 1 + the row's number; 0: free. */
    uint32_t slot_count; /* Slots in `row_slots`: a power of two, at least twice `hashed`; or 0. */
    uint32_t hashed;   /* So many rows are in `row_slots`. The others enter when one is searched. */
    uint32_t row_last; /* The row found last. The next one is usually the same or follows soon. */

    struct aggregate_field *fields; /* Owned. */
    uint32_t field_count, field_capacity;

    const int64_t *times_ns;    /* The times of the rows that are being added. Borrowed. */
    struct aggregate_run *runs; /* Owned: which of them go into which row of the aggregate. */
    uint32_t run_count, run_capacity;
};

/** The start of the window that a time is in, and the window's last time. Both are cut off at
 * INT64_MIN and INT64_MAX. If there is only one window, it starts at 0. */
int64_t aggregate_table_window(const struct aggregate *aggregate, int64_t time_ns,
                               int64_t *ret_last_ns);

/** Read the next tag of a key with `but`. False: it has no more. */
bool aggregate_table_next_tag(struct reader *key, struct tag *ret_tag);

/** Put the key of a series' group into aggregate->key. */
void aggregate_table_write_key(struct aggregate *aggregate, const struct key_parts *series);

/** Find or add the group whose key is in aggregate->key. ERR_LIMIT, ERR_NO_MEMORY, like all
 * below. */
MUST_CHECK enum err aggregate_table_group(struct aggregate *aggregate, uint32_t *ret_group);
MUST_CHECK enum err aggregate_table_row(struct aggregate *aggregate, int64_t window, uint32_t group,
                                        uint32_t *ret_row);
/** As aggregate_table_row(), and quicker for what is usual: the group's latest window, a later
 * one, or the row after the one found last. */
static inline enum err aggregate_table_find(struct aggregate *aggregate, int64_t window,
                                            uint32_t group, uint32_t *ret_row)
{
    struct aggregate_latest *latest = &aggregate->latest[group];
    uint32_t row = aggregate->row_last + 1;

    if (latest->row == 0 || window > latest->window) {
        if (aggregate->row_count == aggregate->row_capacity)
            return aggregate_table_row(aggregate, window, group, ret_row);
        row = aggregate->row_count++;
        aggregate->rows[row] = (struct aggregate_row){window, group};
        *latest = (struct aggregate_latest){window, row + 1};
    } else if (window == latest->window) {
        row = latest->row - 1;
    } else if (row >= aggregate->row_count || aggregate->rows[row].window != window ||
               aggregate->rows[row].group != group) {
        return aggregate_table_row(aggregate, window, group, ret_row);
    }
    *ret_row = aggregate->row_last = row;
    return ERR_OK;
}
/** Add a field, which is not there yet, as number field_count. */
MUST_CHECK enum err aggregate_table_add_field(struct aggregate *aggregate, struct slice name,
                                              enum field_type type);
/** Make a cell of the field for every row. */
MUST_CHECK enum err aggregate_table_make_cells(struct aggregate *aggregate, uint32_t field);
/** Make room for more runs. */
MUST_CHECK enum err aggregate_table_make_runs(struct aggregate *aggregate, uint32_t more);
/** ERR_LIMIT if the strings in cells have made the aggregate larger than memory_max. */
MUST_CHECK enum err aggregate_table_check(struct aggregate *aggregate);
/** Whether the cells of a field are those of aggregate_cell.h. */
static inline bool aggregate_table_is_timed(const struct aggregate *aggregate, enum field_type type)
{
    return aggregate->query->times && type != FIELD_STRING;
}
/** Add `cell` to the cell of a field and a row. */
MUST_CHECK enum err aggregate_table_combine(struct aggregate *aggregate, uint32_t field,
                                            uint32_t row, const struct aggregate_cell *cell);

#endif
